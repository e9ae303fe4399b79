// The report of `tenure doctor` in Chinese, by its stable ids. What has no text here stays English.

/** @import { Finding, Guarantee } from "./api.js" */

/** @param {Guarantee} english */
export function guarantee(english) {
  const [exclusion, numbers] = GUARANTEES[english.id] ?? [english.exclusion, english.numbers];
  return { exclusion, numbers };
}

/** @param {Finding} english */
export function finding(english) {
  const { id, figures } = english;
  if (english.severity === "unknown") {
    const meaning = `无法检查${QUESTIONS[id]}：${figures.reason}`;
    return id in QUESTIONS ? { meaning, remedy: "请手动确认，或向服务提供方咨询。" } : english;
  }
  const [meaning, remedy] = FINDINGS[id]?.(figures) ?? [english.meaning, english.remedy];
  return { meaning, remedy };
}

const ALWAYS = "始终唯一且递增。";

/** @type {Record<string, [exclusion: string, numbers: string]>} */
const GUARANTEES = {
  durable_server: [
    "只要服务器的时钟不向前跳变，且持有者在失去锁后停止工作，就能保证互斥。",
    ALWAYS,
  ],
  server: [
    "服务器一旦丢失已确认的写入，就无法保证互斥。",
    "唯一且递增，除非服务器时钟落后的幅度超过前后两次持有的间隔。",
  ],
  failover: [
    "故障转移丢失写入时，会出现第二个持有者，直到原持有者联系上新的主节点或租约到期。",
    "唯一且递增，除非新主节点的时钟落后于上一个编号。",
  ],
  acknowledged: [
    "只要被提升的副本确认过写入，就能保证互斥；只有要求全部副本确认，才能确保这一点。",
    "只要互斥成立，就唯一且递增。",
  ],
  memory: ["在同一进程的客户端之间互斥。", "唯一且递增，除非系统时钟回拨到上一个编号之前。"],
  store: [
    "在同一主机上同一用户的进程之间互斥。",
    "唯一且递增，除非存储丢失，且系统时钟回拨到上一个编号之前。",
  ],
  durable_quorum: [
    "只要多数派有响应、时钟不向前跳变且漂移不超过 0.5%、持有者在失去锁后停止工作，就能保证互斥。",
    ALWAYS,
  ],
  quorum: [
    "只要多数派有响应、时钟不向前跳变且漂移不超过 0.5%、持有者在失去锁后停止工作、" +
      "所有客户端的 max_ttl 设置正确，且没有手动启用丢失过锁的服务器，就能保证互斥。",
    "只要每个多数派中都有服务器保存着上一个编号，就唯一且递增；否则取决于时钟是否准确。",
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
  no_vote: ({ reason }) => [`服务器有响应，但无法加锁：${reason}`, "根据上述原因排查。"],
  permissions: ({ reason }) => [
    `当前用户缺少加锁所需的权限：${reason}`,
    "按照 docs/acl.zh-CN.md 授予权限。",
  ],
  duplicate_server: ({ reason }) => [
    `两个地址指向同一台服务器，只能算一票：${reason}`,
    "改用相互独立的服务器。",
  ],
  quorum_size: ({ servers }) => [
    `${servers} 台服务器能容忍的故障数，并不比 ${Number(servers) - 1} 台更多。`,
    "使用奇数台服务器，例如 3 台或 5 台。",
  ],
  eviction: ({ policy }) => [
    `内存不足时，服务器会淘汰 key（${policy}）。锁被淘汰后，会出现第二个持有者。`,
    "设置 maxmemory-policy noeviction。",
  ],
  memory_full: ({ used_bytes: used, max_bytes: max }) => [
    `内存已用 ${mebibytes(used)}，上限为 ${mebibytes(max)}。内存用尽后将无法加锁。`,
    "调高 maxmemory，或清理数据。",
  ],
  persistence: () => [
    "写入不会立即落盘。服务器崩溃重启后会丢失仍被持有的锁，从而出现第二个持有者。",
    "设置 appendonly yes 和 appendfsync always，或改用多台服务器组成多数派。",
  ],
  not_durable: () => [
    "地址中声明了 durable=yes，但服务器并不会把每次写入立即落盘。",
    "设置 appendonly yes 和 appendfsync always，或从地址中去掉 durable=yes。",
  ],
  replica_loss: ({ replicas, acknowledged }) => [
    `共有 ${replicas} 个副本，加锁时只等待 ${acknowledged} 个确认。` +
      "故障转移可能提升一个还没有这把锁的副本，从而出现第二个持有者。",
    `在地址中加上 ?replicas=${replicas}。`,
  ],
  replicas_missing: ({ replicas, acknowledged }) => [
    `地址要求 ${acknowledged} 个副本确认，但只有 ${replicas} 个在线，因此无法加锁。`,
    "恢复副本，或调低地址中的 replicas。",
  ],
  writable_replica: () => [
    "replica-read-only 为 no：这台服务器降级为副本后，仍然可以加锁。",
    "设置 replica-read-only yes。",
  ],
  no_failover: ({ replicas, sentinels }) => [
    `只有 ${replicas} 个副本和 ${sentinels} 个哨兵，主节点故障时可能无法完成故障转移。`,
    "至少部署 1 个副本和 3 个哨兵。",
  ],
  failover_time: ({ failover_ms: failover, ttl_ms: ttl, needed_ttl_ms: needed }) => [
    `故障转移约需 ${seconds(failover)}，TTL 为 ${seconds(ttl)}的租约撑不到那时，持有者会失去锁。`,
    `把 TTL 调到至少 ${seconds(needed)}，或缩短故障判定的超时时间。`,
  ],
  clock_offset: ({ offset_ms: offset }) => [
    `服务器的时钟比本机${Number(offset) > 0 ? "快" : "慢"} ${seconds(offset)}。` +
      "校时造成的跳变可能让锁提前过期。",
    "用 NTP 平滑校时，避免时钟跳变。",
  ],
  level: ({ level }) => [
    `功能级别为 ${level}：锁被删除后不能及时发现，等待者也可能需要轮询。`,
    "允许使用 RESP3、频道和 CLIENT TRACKING。",
  ],
  certificate_expiry: ({ certificate, days_left: days }) => [
    `${CERTIFICATES[String(certificate)] ?? "证书"}将在 ${days} 天后过期，届时将无法建立连接。`,
    "尽快更换证书。",
  ],
  fence_memory: ({ fence_keys: keys, fence_bytes: bytes }) => [
    `约有 ${keys} 个 fence key，占用约 ${mebibytes(bytes)} 内存。`,
    "缩短 fence key 的保留时间，或减少不同锁名的数量。",
  ],
  address: ({ reason }) => [`地址配置存在隐患：${reason}`, "根据上述原因修改地址或文件权限。"],
};

/** @type {Record<string, string>} */
const QUESTIONS = {
  eviction: "服务器是否会淘汰 key",
  persistence: "写入是否会立即落盘",
  replica_loss: "故障转移是否会丢失锁",
  writable_replica: "副本是否可写",
  failover_time: "故障转移需要多久",
  clock_offset: "时钟偏差",
  level: "功能级别",
  certificate_expiry: "证书的有效期",
  fence_memory: " fence key 占用的内存",
  permissions: "当前用户的权限",
};
