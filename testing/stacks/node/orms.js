// One sale through each library, with the line that the manual prints.

import assert from "node:assert/strict";
import { createRequire } from "node:module";

import { connect, openPool, READ, write } from "./drivers.js";

const POSTGRESQL = ["postgresql", "pgbouncer"];
const SERVERS = [...POSTGRESQL, "mariadb", "mysql"];

/** An ORM's own transaction is refused, with a link to the table. */
async function assertAdvice(guard, tx) {
  await assert.rejects(guard.fence(tx), {
    name: "TypeError",
    message: /the-line-for-your-library/,
  });
}

async function withPrisma({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { PrismaClient } = createRequire(import.meta.url)(`./node_modules/.prisma-${dialect}`);
  const { PrismaMariaDb } = await import("@prisma/adapter-mariadb");
  const { PrismaPg } = await import("@prisma/adapter-pg");
  const { hostname: host, port, username: user } = new URL(url);
  const settings = { host, port: Number(port), user, database: "tenure" };
  const adapter = dialect === "mysql" ? new PrismaMariaDb(settings) : new PrismaPg(settings);
  const prisma = new PrismaClient({ adapter });
  atEnd(() => prisma.$disconnect());
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => tx.$queryRawUnsafe(s), dialect);
    const { quantity } = await tx.stock.findUnique({ where: { sku: 7 } });
    await tx.stock.update({ where: { sku: 7 }, data: { quantity: quantity - 1 } });
    await written();
  }
  const limits = { maxWait: 600_000, timeout: 600_000 };
  await (isAutocommit ? sell(prisma) : prisma.$transaction(sell, limits));
}

async function withPrisma8({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { default: postgres } = await import("@prisma/orm-postgres/runtime");
  const builder = await import("@prisma/orm-postgres/contract-builder");
  const requiredCapabilities = [...builder.postgres15, ...builder.postgresDriver];
  const contract = builder.defineContract({ requiredCapabilities }, () => ({ models: {} }));
  const db = postgres({ url, contract });
  atEnd(() => db.close());
  async function sell(tx) {
    await assertAdvice(guard, tx);
    // Prettier would add commas, which the manual's line lacks.
    // prettier-ignore
    await guard.fence((s) => tx.query(
      tx.raw.sql(Object.assign([s], { raw: [s] })).returnsRow({ tenure: "pg/int8@1" }).build()
    ), dialect);
    const query = (s) => tx.query(tx.raw.sql([s]).returnsRow({ quantity: "pg/int4@1" }).build());
    await query(write(await query(READ)));
    await written();
  }
  await (isAutocommit ? sell(db) : db.transaction(sell));
}

async function withDrizzle(sale) {
  const { guard, dialect } = sale;
  const { sql } = await import("drizzle-orm");
  const { drizzle } = await import(
    `drizzle-orm/${dialect === "mysql" ? "mysql2" : "node-postgres"}`
  );
  const db = drizzle({ client: openPool(sale) });
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => tx.execute(sql.raw(s)), dialect);
    const result = await tx.execute(sql.raw(READ));
    await tx.execute(sql.raw(write(result.rows ?? result[0])));
    await sale.written();
  }
  await (sale.isAutocommit ? sell(db) : db.transaction(sell));
}

async function withKysely(sale) {
  const { guard, dialect } = sale;
  const { Kysely, MysqlDialect, PostgresDialect, sql } = await import("kysely");
  const pool = openPool(sale);
  const db = new Kysely({
    dialect: dialect === "mysql" ? new MysqlDialect(pool) : new PostgresDialect({ pool }),
  });
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => sql.raw(s).execute(tx), dialect);
    await sql.raw(write(await tx.selectFrom("stock").selectAll().execute())).execute(tx);
    await sale.written();
  }
  await (sale.isAutocommit ? sell(db) : db.transaction().execute(sell));
}

async function withKnex({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { default: knex } = await import("knex");
  const db = knex({ client: dialect === "mysql" ? "mysql2" : "pg", connection: url });
  atEnd(() => db.destroy());
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => tx.raw(s), dialect);
    await tx.raw(write(await tx("stock")));
    await written();
  }
  await (isAutocommit ? sell(db) : db.transaction(sell));
}

async function withTypeorm({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { DataSource } = await import("typeorm");
  const db = await new DataSource({
    type: dialect.replace("postgresql", "postgres"),
    url,
  }).initialize();
  atEnd(() => db.destroy());
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => tx.query(s), dialect);
    await tx.query(write(await tx.query(READ)));
    await written();
  }
  await (isAutocommit ? sell(db.manager) : db.transaction(sell));
}

async function withMikroOrm({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { EntitySchema, MikroORM } = await import("@mikro-orm/postgresql");
  const properties = { sku: { type: "integer", primary: true }, quantity: { type: "integer" } };
  const Item = new EntitySchema({ name: "Item", tableName: "stock", properties });
  const orm = await MikroORM.init({ clientUrl: url, entities: [Item], ensureDatabase: false });
  atEnd(() => orm.close());
  const ofRequest = orm.em.fork();
  // The identity map has the item from before the fence.
  await ofRequest.findOneOrFail(Item, 7);
  async function sell(em) {
    await assertAdvice(guard, em);
    await guard.fence((s) => em.execute(s), dialect);
    const item = await em.findOneOrFail(Item, 7, { refresh: true });
    item.quantity -= 1;
    await em.flush();
    await written();
  }
  await (isAutocommit ? sell(ofRequest) : ofRequest.transactional(sell));
}

async function withSequelize({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { Sequelize } = await import("sequelize");
  const sequelize = new Sequelize(url, { logging: false });
  atEnd(() => sequelize.close());
  async function sell(tx) {
    if (tx) {
      await assertAdvice(guard, tx);
    }
    await guard.fence((s) => sequelize.query(s, { transaction: tx }), dialect);
    const [rows] = await sequelize.query(READ, { transaction: tx });
    await sequelize.query(write(rows), { transaction: tx });
    await written();
  }
  await (isAutocommit ? sell(undefined) : sequelize.transaction(sell));
}

async function withPostgresJs({ guard, url, dialect, isAutocommit, written, atEnd }) {
  const { default: postgres } = await import("postgres");
  const db = postgres(url, { prepare: false });
  atEnd(() => db.end());
  async function sell(tx) {
    await assertAdvice(guard, tx);
    await guard.fence((s) => tx.unsafe(s), dialect);
    await tx.unsafe(write(await tx.unsafe(READ)));
    await written();
  }
  await (isAutocommit ? sell(db) : db.begin(sell));
}

async function withDriver(sale) {
  const query = await connect(sale);
  if (!sale.isAutocommit) {
    await query("BEGIN");
  }
  await sale.guard.fence(query, sale.dialect);
  await query(write(await query(READ)));
  await sale.written();
  await query("COMMIT");
}

export const STACKS = {
  prisma: { sell: withPrisma, kinds: SERVERS },
  // It sends the startup parameter `options`, which PgBouncer 1.18 refuses.
  "prisma-8": { sell: withPrisma8, kinds: ["postgresql"] },
  drizzle: { sell: withDrizzle, kinds: SERVERS },
  kysely: { sell: withKysely, kinds: SERVERS },
  knex: { sell: withKnex, kinds: SERVERS },
  typeorm: { sell: withTypeorm, kinds: SERVERS },
  "mikro-orm": { sell: withMikroOrm, kinds: POSTGRESQL },
  sequelize: { sell: withSequelize, kinds: SERVERS },
  "postgres.js": { sell: withPostgresJs, kinds: POSTGRESQL },
  "prepared-function": { sell: withDriver, kinds: [...SERVERS, "sqlite"] },
};
