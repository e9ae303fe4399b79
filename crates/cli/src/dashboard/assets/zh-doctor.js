// Words the report of `tenure doctor`, and the causes of an outage, in Chinese. The words of a
// server or of the system are quoted as they are, so that they can be searched for.

import { FAILURES } from "./zh-failures.js";
import { PHRASES } from "./zh-phrases.js";

/** @import { Crash, Finding, Guarantee, Phrase } from "./api.js" */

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
export function finding({ meaning_phrase: meaning, remedy_phrase: remedy }) {
  return { meaning: `${worded(meaning)}。`, remedy: `${worded(remedy)}。` };
}

/**
 * @param {string} english the whole explanation, which is quoted if it has no causes
 * @param {Phrase[]} causes
 */
export function reason(english, causes) {
  const whole = { id: "quotation", parts: { words: english } };
  return (causes.length > 0 ? causes : [whole]).map(worded).join("；");
}

/**
 * @param {Phrase | string} phrase
 * @returns {string}
 */
function worded(phrase) {
  if (typeof phrase === "string") {
    return phrase;
  }
  const { id, parts } = phrase;
  const known = id === "quotation" ? FAILURES.get(String(parts.words)) : undefined;
  const template = PHRASES[id] ?? CAUSES[id] ?? id;
  return known ?? template.replace(/\{(\w+)\}/g, (gap, name) => worded(parts[name] ?? gap));
}

/**
 * The phrases that the dashboard adds to those of the library.
 * @type {Record<string, string>}
 */
const CAUSES = {
  silence: "服务器没有按时响应",
  data_at_key: "锁的 key 中存放着其他类型的数据",
  data_at_fence_key: "fence key 中存放的不是有效的 fencing token",
  data_at_queue_key: "队列 key 中存放着其他类型的数据",
  no_fencing_token_left: "fence key 中的 fencing token 已达到最大值",
};

/** @type {Record<string, string>} */
const OUTAGES = {
  none: "锁照常可用",
  until_failover: "副本被提升之前，锁不可用",
  until_restart: "宕机的服务器恢复之前，锁不可用",
  unknown: "无法确认锁会中断多久",
};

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
