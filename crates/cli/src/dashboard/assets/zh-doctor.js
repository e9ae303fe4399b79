// Translates the report of `tenure doctor` into Chinese, by the stable ids of its parts. A part
// without a translation stays in English.

/** @import { Crash, Finding, Guarantee } from "./api.js" */

/** @param {Guarantee} english */
export function guarantee(english) {
  const [exclusion, numbers] = GUARANTEES[english.id] ?? [english.exclusion, english.numbers];
  return { exclusion, numbers };
}

/** @param {Crash} english */
export function crash(english) {
  const outage = OUTAGES[english.outage];
  const known = english.second_holder ? "可能" : "不会";
  const holders = english.second_holder === null ? "无法确认是否会" : known;
  return outage ? `${holders}出现第二个持有者；${outage}。` : english.meaning;
}

/** @param {Finding} english */
export function finding(english) {
  const { id, figures } = english;
  if (figures.unsaved) {
    const wait = figures.config_file ? "带着这些参数重启之前，这一项始终是未知。" : "";
    return { meaning: UNSAVED, remedy: `${save(SYNC_OPTIONS, figures)}。${wait}` };
  }
  if (figures.rewriting) {
    return REWRITING;
  }
  if (english.severity === "unknown") {
    const [question, usual] = UNKNOWNS[id] ?? [];
    const lacksConfig = figures.config === "missing";
    const remedy = lacksConfig
      ? usual?.replace("允许 CONFIG GET，或自行", "在服务的设置中")
      : usual;
    return remedy ? { meaning: `无法确认${question}：${figures.reason}`, remedy } : english;
  }
  const [meaning, remedy] = FINDINGS[id]?.(figures) ?? [english.meaning, english.remedy];
  return { meaning, remedy };
}

/** @type {Record<string, string>} */
const OUTAGES = {
  none: "锁照常可用",
  until_failover: "副本被提升之前，锁不可用",
  until_restart: "宕机的服务器恢复之前，锁不可用",
  unknown: "无法确认锁会中断多久",
};

const OR_A_QUORUM = "也可以改用多数派部署，但它较慢，没有等待队列，也不支持受保护的读取和提交。";

const REPLICAS_COST =
  "固定为全部副本数之后，只要有一台服务器宕机，即使完成了故障转移，锁也不可用。";

const SYNC =
  "执行 CONFIG SET appendonly yes、CONFIG SET appendfsync always 和 " +
  "CONFIG SET no-appendfsync-on-rewrite no，等 INFO persistence 中的 aof_rewrite_in_progress 和 " +
  "aof_rewrite_scheduled 都变为 0";

const SYNC_OPTIONS = "--appendonly yes --appendfsync always --no-appendfsync-on-rewrite no";

const SYNC_CAUTION =
  "不要只改配置就重启，那样会清空所有 key。此后所有客户端的每次写入都要等待落盘，往往需要数毫秒";

const UNSAVED = "无法确认崩溃后锁是否还在：配置可能被 CONFIG SET 修改过，重启后会失效。";

const REWRITING = {
  meaning: "无法确认崩溃后锁是否还在：AOF 文件尚未写完，此时重启可能加载旧文件。",
  remedy:
    "重启或提升任何服务器之前，先等 INFO persistence 中的 aof_rewrite_in_progress 和 " +
    "aof_rewrite_scheduled 都变为 0。",
};

const EVEN_OUT =
  "让所有分片的副本数相同（可在副本过多的分片的某个副本上执行 CLUSTER REPLICATE），并让 replicas 等于这个数";

/** @type {(options: string, figures: Finding["figures"]) => string} */
const save = (options, figures) =>
  figures.config_file
    ? `把 ${options} 加入启动参数（这台服务器没有配置文件）`
    : "执行 CONFIG REWRITE";

/** @type {(config: unknown, commands: string, change: string) => string} */
const byConfig = (config, commands, change) =>
  config === "missing"
    ? `在云服务的控制台或参数组（自建服务器则是配置文件）中${change}`
    : commands + (config === "denied" ? "。如果是云服务，请改用它的控制台" : "");

/** @type {(setting: string, figures: Finding["figures"]) => string} */
const set = (setting, figures) => {
  const commands = `执行 CONFIG SET ${setting}，再${save(`--${setting}`, figures)}`;
  return `${byConfig(figures.config, commands, `设置 ${setting}`)}。`;
};

/** @type {(figures: Finding["figures"]) => string} */
const sync = (figures) =>
  byConfig(
    figures.config,
    `${SYNC}，再${save(SYNC_OPTIONS, figures)}。${SYNC_CAUTION}`,
    "设置 appendonly yes 和 appendfsync always（如果支持）。请先备份：带着这些设置重启会清空所有 key",
  );

const ATOMIC_OPTIONS =
  "Garnet 必须带 --lua-transaction-mode（默认关闭），Dragonfly 的 --default_lua_flags 不能包含 disable-atomicity。";

const ALWAYS = "始终唯一且递增。";

/** @type {Record<string, [exclusion: string, numbers: string]>} */
const GUARANTEES = {
  durable_server: ["只要服务器的时钟不向前跳变，即使重启，同一时刻也只有一个持有者。", ALWAYS],
  server: [
    "同一时刻只有一个持有者，除非服务器丢失了已确认的写入。",
    "唯一且递增，除非服务器丢失了写入，同时时钟又落后。",
  ],
  failover: [
    "同一时刻只有一个持有者，除非故障转移或重启丢失了写入。",
    "唯一且递增，除非新主节点的时钟落后于上一个 token。",
  ],
  acknowledged: [
    "同一时刻只有一个持有者；只要被提升的副本确认过这次加锁，故障转移后依然如此。",
    "只要互斥成立，就唯一且递增。",
  ],
  memory: ["仅在本进程的客户端之间互斥。", "唯一且递增，除非时钟回拨到上一个 token 之前。"],
  store: [
    "在本机当前用户的进程之间互斥。",
    "唯一且递增，除非存储丢失，同时时钟又回拨到上一个 token 之前。",
  ],
  durable_quorum: [
    "只要各服务器的时钟不向前跳变、漂移不超过 0.5%，即使重启，同一时刻也只有一个持有者。",
    ALWAYS,
  ],
  quorum: [
    "同一时刻只有一个持有者，前提是：各服务器的时钟不向前跳变、漂移不超过 0.5%，" +
      "所有客户端的 max_ttl 设置正确，并且没有人手动启用丢失过锁的服务器。",
    "唯一且递增，除非多数派都没有上一个 token，同时时钟又落后。",
  ],
};

/** @type {Record<string, string>} */
const CERTIFICATES = { server: "服务器证书", client: "客户端证书", authority: "CA 证书" };

/** @type {(ms: unknown) => string} */
const seconds = (ms) => `${Math.abs(Number(ms)) / 1000} 秒`;

/** @type {(bytes: unknown) => string} */
const mebibytes = (bytes) => `${(Number(bytes) / 2 ** 20).toFixed(1)} MiB`;

/** @type {Record<string, (figures: Finding["figures"]) => [meaning: string, remedy: string]>} */
const FINDINGS = {
  unreachable: ({ reason }) => [`服务器没有响应：${reason}`, "启动服务器，或检查地址和网络。"],
  no_vote: ({ reason }) => [`服务器有响应，但不授予锁：${reason}`, "根据上述原因排查。"],
  permissions: ({ reason }) => [
    `当前用户缺少加锁所需的权限：${reason}`,
    "按照 docs/zh-CN/acl.md 授予权限。",
  ],
  duplicate_server: ({ reason }) => [
    `两个地址指向同一台服务器，在多数派中只算一台：${reason}`,
    "改用相互独立的服务器。",
  ],
  quorum_size: ({ servers }) => [
    `${servers} 台服务器能容忍的故障数，并不比 ${Number(servers) - 1} 台更多。`,
    "使用奇数台服务器，例如 3 台或 5 台。",
  ],
  atomic_scripts: () => [
    "服务器会在脚本中途执行其他客户端的命令，锁可能出现第二个持有者，fencing token 也可能重复。",
    `修改启动参数并重启：${ATOMIC_OPTIONS}`,
  ],
  eviction: ({ policy, ...figures }) => [
    `内存不足时，服务器会淘汰 key（${policy}）。客户端随后会拒绝新的加锁和没有记录的任务；在客户端发现之前，或设置了 eviction=accept 时，锁可能出现第二个持有者。`,
    `${set("maxmemory-policy noeviction", figures)}此后内存用满时会拒绝写入，请先把缓存迁到其他服务器。`,
  ],
  memory_full: ({ used_bytes: used, max_bytes: max, ...figures }) => [
    `内存已用 ${mebibytes(used)}，上限为 ${mebibytes(max)}。内存用尽后将无法加锁。`,
    `迁走其他数据；如果主机内存充足，也可以${set(`maxmemory ${2 * Math.ceil(Number(used) / 2 ** 20)}mb`, figures)}`,
  ],
  persistence: (figures) => [
    "写入不会立即落盘。服务器崩溃重启后可能丢失仍被持有的锁，从而出现第二个持有者。",
    `${sync(figures)}。${OR_A_QUORUM}`,
  ],
  not_durable: (figures) => [
    "地址中声明了 durable=yes，但服务器并不会把每次写入立即落盘。",
    `从地址中去掉 durable=yes（服务器重启后将在 max_ttl 内不授予锁）；或者${sync(figures)}。`,
  ],
  replica_loss: ({ replicas, acknowledged, uneven, counted }) => [
    `共有 ${replicas} 个副本，加锁时只等待 ${acknowledged} 个确认。` +
      "故障转移可能提升一个还没有这把锁的副本，从而出现第二个持有者。",
    counted
      ? "修复或移除宕机或落后的副本，等待刚加入的副本追平，并允许 INFO。"
      : `去掉 replicas=${acknowledged}，让客户端等待所有正常的副本；` +
        `或${uneven ? EVEN_OUT : `在地址中设置 replicas=${replicas}`}。${REPLICAS_COST}`,
  ],
  replicas_missing: ({ known_replicas: known, acknowledged, uneven, counted }) => {
    if (counted) {
      return [
        "副本没有确认写入，因此不授予锁。",
        "如果正在故障转移，请等它完成；否则请恢复副本，并确认地址中列出的哨兵（如果有）都在运行。",
      ];
    }
    return [
      `地址要求 ${acknowledged} 个副本确认，但做出确认的副本不够，因此不授予锁。`,
      Number(known) < Number(acknowledged)
        ? `${uneven ? EVEN_OUT : `增加副本，或在地址中设置 replicas=${known}`}。${REPLICAS_COST}`
        : "恢复副本。replicas 应始终等于全部副本的数量。",
    ];
  },
  no_wait: () => [
    "服务器有副本，但 WAIT 被拒绝或不起作用，故障转移可能导致第二个持有者。",
    "按照 docs/zh-CN/acl.md 给当前用户加上 +wait，或不经代理直接连接。",
  ],
  replica_migration: (figures) => [
    "集群可能把副本永久迁移到其他分片。失去副本的分片凑不够 replicas 要求的数量，将不再授予锁。",
    set("cluster-allow-replica-migration no", figures),
  ],
  replica_link: () => [
    "这个副本收不到主节点的写入，但仍有可能被提升。",
    "根据它的日志修复复制连接；如果不再需要它，请永久停用，再执行 SENTINEL RESET 或 CLUSTER FORGET。",
  ],
  replica_clock: ({ offset_ms: offset }) => [
    `这个副本的时钟比主节点${Number(offset) > 0 ? "快" : "慢"} ${seconds(offset)}。` +
      "故障转移到时钟较快的一方后，每把锁都会提前这么久过期，可能出现第二个持有者。",
    "用 NTP 同步两边的时钟；只在服务器担任副本时才让它的时钟跳变。",
  ],
  slot_migrating: ({ slots, first_slot: first }) => [
    `有 ${slots} 个槽正在迁移（第一个是 ${first}）。迁移结束前，无法获取其中空闲的锁。`,
    "如果正在重新分片，请等它完成；否则对这个节点执行 redis-cli --cluster fix。",
  ],
  sentinels_disagree: ({ named, primary }) => [
    named
      ? `这个哨兵认为主节点是 ${named}，其他哨兵则认为是 ${primary}。只能连上它的客户端可能拿到别人持有的锁。`
      : "这个哨兵没有监控该主节点，不会参与故障转移。",
    `如果正在故障转移，请等它完成；否则在这个哨兵上${named ? "先执行 SENTINEL REMOVE，再" : ""}` +
      `用 SENTINEL MONITOR 监控 ${primary}，并让它的配置与其他哨兵一致。`,
  ],
  writable_replica: (figures) => [
    "replica-read-only 为 no：这台服务器降级为副本后，仍然可以加锁。",
    set("replica-read-only yes", figures),
  ],
  no_failover: ({ replicas, sentinels, primaries }) => [
    `只有 ${replicas} 个可提升的副本和 ${sentinels ?? primaries} 个` +
      `${sentinels === undefined ? "能参与选举的主节点" : "正常的哨兵"}，主节点故障时可能无法完成故障转移。`,
    sentinels === undefined
      ? "至少部署 3 个主节点，每个都带有 cluster-replica-no-failover 为 no 的副本。"
      : "至少部署 1 个 replica-priority 大于 0 的副本和 3 个哨兵。",
  ],
  failover_time: ({ failover_ms: failover, ttl_ms: ttl, needed_ttl_ms: needed }) => [
    `主节点宕机 ${seconds(failover)}后才会开始故障转移，TTL 为 ${seconds(ttl)}的持有者可能失去锁。`,
    `把 TTL 调到至少 ${seconds(needed)}（tenure run 还需加上 --kill-after 的两倍，默认最多 20 秒），` +
      "但持有者崩溃后锁也会被占用这么久；或缩短故障判定的超时时间，但较短的卡顿也会触发故障转移。",
  ],
  clock_offset: ({ offset_ms: offset }) => [
    `服务器的时钟比本机${Number(offset) > 0 ? "快" : "慢"} ${seconds(offset)}。` +
      "时钟向前跳变会让锁提前过期；时钟落后时，丢失数据后可能出现重复的 fencing token。",
    "用 NTP 平滑校时，避免时钟跳变。",
  ],
  level: ({ level }) => [
    `功能级别为 ${level}：锁被删除后不能及时发现，等待者也可能需要轮询。`,
    "按照 docs/zh-CN/acl.md 允许使用频道和 CLIENT TRACKING，或不经代理直接连接。",
  ],
  certificate_expiry: ({ certificate, days_left: days }) => [
    (CERTIFICATES[String(certificate)] ?? "证书") +
      (days ? `将在 ${days} 天后过期。` : "已经过期，或将在一天内过期。") +
      "过期后无法建立新连接，持有者会失去锁。",
    "尽快更换证书。",
  ],
  fence_memory: ({ fence_keys: keys, fence_bytes: bytes }) => [
    `约有 ${keys} 个 fence key，占用约 ${mebibytes(bytes)} 内存。`,
    "减少不同锁名的数量；或缩短保留时间，但时钟回拨超过保留时间时，fencing token 可能重复。",
  ],
  address: ({ reason }) => [`地址配置存在隐患：${reason}`, "根据上述原因修改地址或文件权限。"],
};

/** @type {Record<string, [question: string, remedy: string]>} */
const UNKNOWNS = {
  atomic_scripts: ["脚本是否原子执行", `自行确认启动参数：${ATOMIC_OPTIONS}`],
  eviction: ["服务器是否会淘汰 key", "允许 INFO，或自行确认 maxmemory-policy 为 noeviction。"],
  persistence: [
    "崩溃后锁是否还在",
    "允许 CONFIG GET，或自行确认 appendonly 为 yes、appendfsync 为 always。",
  ],
  replica_loss: [
    "故障转移是否会丢失锁",
    "允许 INFO，并以有加锁权限的用户运行 tenure doctor；如果设置了 ?replicas=N，请自行确认它等于副本总数，包括已断开的副本。",
  ],
  writable_replica: [
    "降级为副本后是否仍能加锁",
    "允许 CONFIG GET，或自行确认 replica-read-only 为 yes。",
  ],
  replica_migration: [
    "集群是否会把副本迁移到其他分片",
    "允许 CONFIG GET，或自行确认 cluster-allow-replica-migration 为 no。",
  ],
  failover_time: [
    "租约能否撑过故障转移",
    "自行确认 TTL 不小于故障判定超时的两倍（集群为四倍）加 10 秒。",
  ],
  clock_offset: ["时钟是否准确", "允许 TIME，或自行确认服务器已用 NTP 平滑校时。"],
  level: ["服务器是否会通知持有者和等待者", "稍后重试。"],
  certificate_expiry: ["证书何时过期", "自行确认证书的有效期。"],
  fence_memory: [" fence key 占用了多少内存", "允许 SCAN 和 INFO；在集群上还要允许 RANDOMKEY。"],
  permissions: [
    "这台服务器是否可授予锁",
    "以有加锁权限的用户运行 tenure doctor，并使用不含 hash tag 的 key。",
  ],
  replica_link: [
    "副本能否保住锁",
    "按照 docs/zh-CN/acl.md 授予权限，或自行确认各副本都在跟随主节点。",
  ],
  replica_clock: ["副本的时钟是否与主节点一致", "允许 TIME，或自行确认两边都已用 NTP 平滑校时。"],
  no_failover: ["副本能否接替主节点", "允许 CLUSTER NODES 或 SENTINEL SENTINELS。"],
  slot_migrating: [
    "是否有锁被迁移阻塞",
    "允许 CLUSTER NODES，或自行执行 redis-cli --cluster check。",
  ],
  sentinels_disagree: ["这个哨兵认定的主节点", "按照 docs/zh-CN/sentinel.md 授予权限。"],
};
