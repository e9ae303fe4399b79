// Functions that do not run their statements properly.

import { connect } from "./drivers.js";

async function begin(sale) {
  const query = await connect(sale);
  await query("BEGIN");
  return query;
}

const FUNCTIONS = {
  does_nothing: () => () => [{ tenure: 1 }],
  async no_return(sale) {
    const query = await begin(sale);
    return async (statement) => void (await query(statement));
  },
  async no_await(sale) {
    const query = await begin(sale);
    return (statement) => void query(statement).catch(() => {});
  },
  async row_count(sale) {
    const query = await begin(sale);
    return async (statement) => (await query(statement)).length;
  },
  autocommit: connect,
  async pool(sale) {
    const connections = [await connect(sale), await connect(sale)];
    return (statement) => connections.reverse()[0](statement);
  },
  async transaction_for_each(sale) {
    const query = await connect(sale);
    return async (statement) => {
      await query("BEGIN");
      return query(statement).finally(() => query("COMMIT"));
    };
  },
};

export const MISTAKES = {};
for (const [name, open] of Object.entries(FUNCTIONS)) {
  MISTAKES[`mistake:${name}`] = async (sale) => sale.guard.fence(await open(sale), sale.dialect);
  MISTAKES[`mistake:${name}+swallowed_errors`] = async (sale) => {
    const run = await open(sale);
    await sale.guard.fence((s) => Promise.resolve(run(s)).catch(() => []), sale.dialect);
  };
}
