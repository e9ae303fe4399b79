// Says in Chinese why locks cannot be read or acquired. The words of a server or of the system are
// quoted as they are, so that they can be searched for.

/** @import { Cause, Finding } from "./api.js" */

/**
 * @param {string} english the whole explanation, which is quoted if it has no parts
 * @param {Cause[]} causes
 */
export function reason(english, causes) {
  return causes.length > 0 ? causes.map(sentence).join("；") : quotation(english);
}

/**
 * Returns the finding with a Chinese reason, if its reason is the failure of one of these servers.
 * @param {Finding} finding
 * @param {Cause[]} causes
 * @returns {Finding}
 */
export function withChineseReason(finding, causes) {
  const english = String(finding.figures.reason);
  const cause = causes.find(({ summary }) => summary && english.startsWith(summary));
  return cause ? { ...finding, figures: { ...finding.figures, reason: sentence(cause) } } : finding;
}

/** @param {Cause} cause */
function sentence({ kind, node, words, is_store: isStore }) {
  const subject = node === null ? "" : `${isStore ? "存储" : "服务器"} ${node} `;
  return `${subject}${KINDS[kind] ?? "出现故障"}${words === null ? "" : `（${quotation(words)}）`}`;
}

/** @param {string} words */
function quotation(words) {
  return `原始信息：“${words}”`;
}

/** @type {Record<string, string>} */
const KINDS = {
  // The causes without a server.
  Silence: "服务器没有按时响应",
  DataAtKey: "锁的 key 中存放着其他类型的数据",
  DataAtFenceKey: "fence key 中存放的不是有效的 fencing token",
  DataAtQueueKey: "队列 key 中存放着其他类型的数据",
  NoFencingTokenLeft: "fence key 中的 fencing token 已达到最大值",

  // The variants of `NodeErrorKind` that a listing or a trial lock can meet.
  Unreachable: "无法访问",
  TooManyClients: "的客户端数量已达上限",
  NoResources: "无法访问：本进程的文件描述符、线程或内存已耗尽",
  TooFar: "距离太远，不适合这个 TTL",
  TimedOut: "没有按时响应",
  Disconnected: "在响应之前关闭了连接",
  PasswordMissing: "需要密码，但地址中没有提供",
  Denied: "拒绝了用户名或密码",
  NoCredentials: "的凭据无法获取",
  CertificateUntrusted: "的证书不受信任",
  CertificateOfAuthority: "使用了 CA 证书，而不是服务器证书",
  CertificateExpired: "的证书已过期或尚未生效",
  CertificateNameMismatch: "的证书与主机名不符",
  ClientCertificateMissing: "需要客户端证书，但地址中没有提供",
  ClientCertificateRefused: "拒绝了客户端证书",
  NoTls: "的这个端口不支持 TLS",
  TlsRequired: "的这个端口要求使用 TLS",
  TlsRefused: "拒绝了 TLS 握手",
  NoPermission: "没有授予当前用户所需的权限",
  ReadOnly: "是只读副本",
  Loading: "仍在加载数据",
  Busy: "正忙",
  OutOfMemory: "内存不足",
  DiskFull: "的磁盘已满",
  CannotSave: "无法保存数据，因此拒绝写入",
  NoReplicas: "的副本太少，因此拒绝写入",
  Restarted: "可能丢失了锁，暂时不授予锁",
  ClockStepped: "的时钟发生了跳变，暂时不授予锁",
  SameServer: "在多数派中只算一台",
  Down: "目前无法处理请求",
  WrongNode: "不负责这个 key 所在的 slot",
  UnknownCommand: "不支持所需的命令",
  FenceUnusable: "上的 fence key 存放着无法使用的值",
  QueueUnusable: "上的队列 key 存放着无法使用的值",
  NumberAhead: "的 fencing token 远远超前于它的时钟",
  MarkerUnusable: "上的 tenure:marker 存放着无法使用的值",
  UnfitStore: "无法使用",
  Protocol: "发来了意料之外的回复",
  Refused: "拒绝了请求",
  Migrating: "正在迁移这个 key 所在的 slot",
  NotAcknowledged: "没有收到足够多的副本确认",
  WrongAddress: "需要另一种形式的地址",
};
