// The Chinese for the library's fixed words about a server's failure: what it does, why, and what
// to try. They have no ID, so their English is the key, and a change there needs one here.

export const FAILURES = new Map([
  // What a server does, by the kind of its error.
  ["cannot be opened", "无法打开"],
  ["cannot be reached", "无法访问"],
  ["has reached its client limit", "的客户端数量已达上限"],
  [
    "cannot be reached: this process has run out of file descriptors, threads or memory",
    "无法访问：本进程的文件描述符、线程或内存已耗尽",
  ],
  ["did not answer in time", "没有按时响应"],
  [
    "works, but the wait ended behind earlier calls of this client",
    "工作正常，但这次调用排在本客户端更早的调用之后，等待已经结束",
  ],
  ["is too far away for this TTL", "距离太远，不适合这个 TTL"],
  ["closed the connection before it answered", "在响应之前关闭了连接"],
  ["requires a password, but its address has none", "需要密码，但地址中没有提供"],
  ["rejected the user name or password", "拒绝了用户名或密码"],
  [
    "was not asked, since the source of its credentials failed",
    "的凭据无法获取，因此没有向它发送请求",
  ],
  ["has a certificate that this client does not trust", "的证书不受信任"],
  [
    "has a CA certificate, which this client does not accept from a server",
    "使用了 CA 证书，而不是服务器证书",
  ],
  ["has a certificate that is expired or not yet valid", "的证书已过期或尚未生效"],
  ["has a certificate for another name", "的证书与主机名不符"],
  ["requires a client certificate, but its address has none", "需要客户端证书，但地址中没有提供"],
  ["rejected the client certificate", "拒绝了客户端证书"],
  ["does not speak TLS at this port", "的这个端口不支持 TLS"],
  ["expects TLS at this port", "的这个端口要求使用 TLS"],
  ["refused the TLS handshake", "拒绝了 TLS 握手"],
  ["denies this user a permission that a lock needs", "没有授予当前用户加锁所需的权限"],
  ["is a read-only replica", "是只读副本"],
  ["is still loading its data", "仍在加载数据"],
  ["is busy", "正忙"],
  ["is out of memory", "内存不足"],
  ["has no space left on its disk", "的磁盘已满"],
  ["cannot save its data, so it refuses writes", "无法保存数据，因此拒绝写入"],
  ["has too few replicas, so it refuses writes", "的副本太少，因此拒绝写入"],
  ["may have forgotten locks, so it grants none yet", "可能丢失了锁，暂时不授予锁"],
  ["had its wall clock stepped, so it grants no locks yet", "的时钟发生了跳变，暂时不授予锁"],
  ["counts only once in the quorum", "在多数派中只算一台"],
  ["cannot serve requests now", "目前无法处理请求"],
  ["does not serve this key's slot", "不负责这个 key 所在的 slot"],
  ["does not know a command that a lock needs", "不支持加锁所需的命令"],
  ["has an unusable value at the fence key", "上的 fence key 存放着无法使用的值"],
  ["has an unusable value at the queue key", "上的队列 key 存放着无法使用的值"],
  ["has an unusable value at the key for past runs", "上记录任务运行的 key 存放着无法使用的值"],
  ["has fencing tokens far ahead of its clock", "的 fencing token 远远超前于它的时钟"],
  ["has an unusable value at tenure:marker", "上的 `tenure:marker` 存放着无法使用的值"],
  ["cannot be used", "无法使用"],
  ["sent an unexpected reply", "发来了意料之外的回复"],
  ["refused the request", "拒绝了请求"],
  ["is migrating this key's slot", "正在迁移这个 key 所在的 slot"],
  ["got too few acknowledgements from its replicas", "没有收到足够多的副本确认"],
  ["needs another form of address", "需要另一种形式的地址"],
  ["has no slot for all keys of this lock", "无法把这把锁的所有 key 放进同一个 slot"],

  // What to try, by the kind of the error.
  [
    "check the path: its directory must exist and be writable; an address like file:///path/locks.db selects another store",
    "检查路径：目录必须存在且可写；用 `file:///path/locks.db` 这样的地址可以选择其他存储",
  ],
  ["try again, or wait longer", "重试，或延长等待时间"],
  ["check that it is running, and that the address is right", "确认它正在运行，并且地址正确"],
  [
    "raise the limits (ulimit -n, -u), or close unused connections",
    "调高上限（`ulimit -n`、`-u`），或关闭不用的连接",
  ],
  ["try again, or check the server's load and log", "重试，或检查服务器的负载和日志"],
  ["wait longer, or make fewer calls at a time", "延长等待时间，或减少同时发起的调用"],
  ["use a longer TTL", "使用更长的 TTL"],
  ["raise its maxclients, or close unused connections", "调高它的 `maxclients`，或关闭不用的连接"],
  [
    "put it before the host (user:password@host), or use ?password_file=/path",
    "把密码写在主机名之前（`user:password@host`），或使用 `?password_file=/path`",
  ],
  [
    "check the user name and password: in the address, in ?password_file=/path, or where the program gets them",
    "检查用户名和密码：它们可能在地址中、在 `?password_file=/path` 中，或由程序从别处获取",
  ],
  ["check the password file, or the service that issues tokens", "检查密码文件，或签发令牌的服务"],
  [
    "specify the authority that signed it, or the certificate itself if it is self-signed: ?ca=/path/to/ca.pem",
    "用 `?ca=/path/to/ca.pem` 指定签发机构；如果是自签名证书，则指定证书本身",
  ],
  [
    "give the server a certificate of its own, with CA:FALSE",
    "为服务器单独签发一张带 `CA:FALSE` 的证书",
  ],
  ["renew it, or correct this host's clock", "更新证书，或校准本机的时钟"],
  [
    "use the host name in its certificate, or add ?server_name=NAME",
    "使用证书中的主机名，或加上 `?server_name=NAME`",
  ],
  [
    "add ?cert=/path/to/client.pem&key=/path/to/client.key",
    "加上 `?cert=/path/to/client.pem&key=/path/to/client.key`",
  ],
  [
    "use one that is valid now, is for clients (clientAuth), and is signed by an authority that the server trusts",
    "换一张证书：它必须在有效期内、可用于客户端（`clientAuth`），并由服务器信任的机构签发",
  ],
  [
    "use the server's TLS port, or redis:// without the settings of TLS (redis-cluster:// for a cluster, redis-sentinel:// for sentinels)",
    "改用服务器的 TLS 端口，或使用不带 TLS 设置的 `redis://`（集群用 `redis-cluster://`，哨兵用 `redis-sentinel://`）",
  ],
  [
    "use rediss:// (rediss-cluster:// for a cluster, rediss-sentinel:// for sentinels)",
    "改用 `rediss://`（集群用 `rediss-cluster://`，哨兵用 `rediss-sentinel://`）",
  ],
  [
    "enable TLS 1.3 on it, or TLS 1.2 with ECDHE and AES-GCM or ChaCha20",
    "在服务器上启用 TLS 1.3，或启用带 ECDHE 以及 AES-GCM 或 ChaCha20 的 TLS 1.2",
  ],
  [
    "docs/acl.md lists the permissions that a lock needs",
    "按照 docs/zh-CN/acl.md 授予加锁所需的权限",
  ],
  ["use the address of the primary", "改用主节点的地址"],
  ["try again later, or wait longer", "稍后重试，或延长等待时间"],
  [
    "raise its maxmemory, or move other data to another server",
    "调高它的 `maxmemory`，或把其他数据迁到别的服务器",
  ],
  [
    "free space on that disk, or use another file: file:///path",
    "释放这块磁盘的空间，或用 `file:///path` 换一个文件",
  ],
  ["wait longer, until it grants locks", "继续等待，直到它开始授予锁"],
  ["list each server once", "每台服务器只列出一次"],
  ["check the server's disk and log", "检查服务器的磁盘和日志"],
  ["check its replicas and min-replicas-to-write", "检查它的副本和 `min-replicas-to-write`"],
  [
    "try again, or check the cluster with `redis-cli --cluster check`",
    "重试，或用 `redis-cli --cluster check` 检查集群",
  ],
  [
    "try again later; if the migration is stuck, `redis-cli --cluster fix` ends it",
    "稍后重试；如果迁移卡住了，可以用 `redis-cli --cluster fix` 结束它",
  ],
  [
    "bring its replicas back; lower ?replicas=N only if it is more than their number",
    "恢复副本；只有当 `?replicas=N` 大于副本总数时才调低它",
  ],
  [
    "remove the `}` from the key, or give it a hash tag: {TAG}",
    "去掉 key 中的 `}`，或给它加上 hash tag：`{TAG}`",
  ],
  [
    "tenure needs Redis 6 or later, or Valkey, with no command renamed",
    "tenure 需要 Redis 6 及以上版本或 Valkey，并且不能重命名任何命令",
  ],
  ["tenure needs Redis 6 or later, or Valkey", "tenure 需要 Redis 6 及以上版本或 Valkey"],
  [
    "that key may be data: find out what wrote it, and move it",
    "这个 key 可能是业务数据：查明是谁写入的，再把它移走",
  ],
  [
    "check the server's clock, and the lock's fence key there",
    "检查服务器的时钟，以及这把锁在它上面的 fence key",
  ],
  ["to use another file: file:///path", "用 `file:///path` 换一个文件"],

  // The finer causes of TLS.
  [
    "has a certificate of X.509 version 1, which cannot name a host",
    "的证书是 X.509 第 1 版，无法包含主机名",
  ],
  ["has a certificate that is not for servers", "的证书不能用于服务器"],
  ["has a certificate that this client cannot verify", "的证书无法被本客户端验证"],
  [
    "has a certificate that names no host (a common name does not count)",
    "的证书不含任何主机名（CN 不算）",
  ],
  ["requires a client certificate, but this client has none", "需要客户端证书，但本客户端没有"],
  [
    "add the authority that signed it, and any intermediate one, to the address's file of authorities; if it is self-signed, add the certificate itself",
    "把签发机构和所有中间机构的证书加入地址指定的 CA 文件；如果是自签名证书，则加入证书本身",
  ],
  [
    "add the authority that signed it to the roots of the program's TLS configuration",
    "把签发机构加入程序 TLS 配置的根证书",
  ],
  [
    "give the server a certificate of version 3 with its host name or IP address in subjectAltName (openssl x509 -req -extfile)",
    "为服务器签发第 3 版证书，并在 `subjectAltName` 中写上它的主机名或 IP 地址（`openssl x509 -req -extfile`）",
  ],
  [
    "give the server one with serverAuth in its extendedKeyUsage",
    "为服务器签发一张 `extendedKeyUsage` 包含 `serverAuth` 的证书",
  ],
  [
    "give the server one that is signed with SHA-256 or better, has a key of ECDSA or of RSA with at least 2048 bits, and has no unusual critical extension",
    "为服务器换一张证书：用 SHA-256 或更强的算法签名，密钥为 ECDSA 或至少 2048 位的 RSA，并且没有少见的关键扩展",
  ],
  [
    "correct the server name in the address: the server has another one",
    "改正地址中的服务器名称：它与服务器实际的名称不符",
  ],
  [
    "use the host name that it serves, or add ?server_name=NAME",
    "使用它所服务的主机名，或加上 `?server_name=NAME`",
  ],
  ["add one to the program's TLS configuration", "在程序的 TLS 配置中加入客户端证书"],
  [
    "it may require a client certificate: add ?cert=/path/to/client.pem&key=/path/to/client.key; or else enable TLS 1.3 on it",
    "它可能需要客户端证书，请加上 `?cert=/path/to/client.pem&key=/path/to/client.key`；否则请在服务器上启用 TLS 1.3",
  ],
  [
    "it may require a client certificate: add one to the program's TLS configuration; or else enable TLS 1.3 on it",
    "它可能需要客户端证书，请在程序的 TLS 配置中加入；否则请在服务器上启用 TLS 1.3",
  ],

  // The words of single cases.
  ["is slow", "响应缓慢"],
  ["wait longer, or reduce the server's load", "延长等待时间，或降低服务器的负载"],
  ["it is still removing old entries from the lock's queue", "它仍在清理这把锁的队列中的旧条目"],
  ["the grant had ended before they were asked", "还没等到副本确认，这次授予就已结束"],
  ["the other servers had already decided", "其他服务器已经做出了决定"],
  [
    "scripts need the command INFO, which shows whether the server restarted",
    "脚本需要用 INFO 判断服务器是否重启过",
  ],
  ["some slots have no primary", "部分 slot 没有主节点"],
  ["denies this user a permission that a listing needs", "没有授予当前用户列出锁所需的权限"],
  ["other clients hold all keys for a trial", "用于试加锁的 key 都被其他客户端持有"],
  [
    "this process was forked from one that had used an embedded store, and SQLite does not work in both; use the store only after the fork, or in a program that the child starts",
    "本进程由一个用过嵌入式存储的进程 fork 而来，SQLite 无法同时在两者中工作；请只在 fork 之后或在子进程启动的程序中使用存储",
  ],
  ["is no longer a node of the cluster", "已不再是这个集群的节点"],
  [
    "is not the server that the sentinels know at this address",
    "不是哨兵所知的位于这个地址的服务器",
  ],
  [
    "try again once the sentinels have reached it, or have replaced their primary",
    "等哨兵连上它或更换了主节点之后重试",
  ],
  [
    "it is a sentinel: give its login with ?sentinel_password_file=/path, and perhaps &sentinel_username=NAME, or as an option of the client",
    "这是一个哨兵：用 `?sentinel_password_file=/path` 提供它的密码，必要时再加上 `&sentinel_username=NAME`；也可以通过客户端的选项提供",
  ],
  ["it knows no slots", "它不知道任何 slot"],
  [
    "announces no usable address for any node of its cluster, such as port 0",
    "没有为集群中的任何节点通告可用的地址，例如端口为 0",
  ],
  [
    "if the nodes have only a tls-port, set tls-cluster yes on each; otherwise check their cluster-announce settings",
    "如果节点只有 `tls-port`，请在每个节点上设置 `tls-cluster yes`；否则检查它们的 `cluster-announce` 设置",
  ],
  ["is a sentinel for other primaries", "是监控其他主节点的哨兵"],
  ["now belongs to another cluster", "现在属于另一个集群"],
  [
    "try again once the cluster has replaced the node that had this address",
    "等集群替换掉原先使用这个地址的节点之后重试",
  ],
  ["is a sentinel that has lost contact with its primary", "是一个与主节点失去联系的哨兵"],
  [
    "it may have missed a failover; check that this host reaches most of the sentinels",
    "它可能错过了一次故障转移；请确认本机能连上多数哨兵",
  ],
  ["does not have the database of this address", "没有地址中指定的数据库"],
  ["cannot check logins now", "目前无法进行认证"],
  ["try again later", "稍后重试"],
  [
    "the user may lack a pattern with a brace, such as ~{lock:* beside ~lock:*, or a key's prefix may be missing, though adding one renames the lock; docs/acl.md lists the keys that a lock needs",
    "用户可能缺少带花括号的模式，例如 `~lock:*` 之外还需要的 `~{lock:*`；也可能是 key 缺少前缀，但添加前缀等于给锁改名；docs/zh-CN/acl.md 列出了锁需要的 key",
  ],
  ["is in protected mode", "处于保护模式"],
  [
    "give it a password, and put that before the host (user:password@host), or use ?password_file=/path",
    "给它设置密码，并把密码写在主机名之前（`user:password@host`），或使用 `?password_file=/path`",
  ],
  ["refused the login", "拒绝了认证"],
  ["try again; if that lasts, check the server's log", "重试；如果一直如此，请查看服务器的日志"],
  ["try again: its cluster is failing over", "集群正在故障转移，请重试"],
  ["is a replica, but the sentinels name it as the primary", "是副本，但哨兵认为它是主节点"],
  [
    "try again after the failover; if the roles were changed without the sentinels, as by FAILOVER, send one of them `SENTINEL FAILOVER NAME`",
    "等故障转移完成后重试；如果角色是绕过哨兵切换的（例如用 FAILOVER），请向其中一个哨兵发送 `SENTINEL FAILOVER NAME`",
  ],
  ["they have not answered in time", "副本没有按时响应"],
  ["has evicted keys, perhaps the job's record", "淘汰过 key，其中可能有这个任务的记录"],
  [
    "force the job if it has not run; for later runs, set maxmemory-policy to noeviction, use another server, or take the risk with ?eviction=accept",
    "如果任务还没有运行，请强制运行；为了以后的运行，请把 `maxmemory-policy` 设为 `noeviction`、换一台服务器，或用 `?eviction=accept` 接受风险",
  ],
  [
    "is out of memory and evicts keys, so it could grant a lock that is held",
    "内存不足，正在淘汰 key，因此可能授予仍被持有的锁",
  ],
  [
    "set its maxmemory-policy to noeviction, use another server, or take the risk with ?eviction=accept",
    "把它的 `maxmemory-policy` 设为 `noeviction`、换一台服务器，或用 `?eviction=accept` 接受风险",
  ],
  ["leads to another server now, as after a failover", "现在指向另一台服务器，可能发生过故障转移"],
  ["has refused RESP3, so a new connection tries it again", "拒绝过 RESP3，新的连接会再试一次"],
  [
    "this connection delivers nothing, but the server answers a new one",
    "这条连接收不到任何数据，但服务器能响应新的连接",
  ],
  ["it was demoted", "它已被降级"],
  ["has gained or lost slots meanwhile", "负责的 slot 在此期间发生了变化"],
  ["try again", "重试"],
  ["has replicas, but does not let this user wait for them", "有副本，但不允许当前用户等待它们"],
  [
    "add +wait to the user's ACL, or let a failover lose locks and commits with ?replicas=0",
    "给用户的 ACL 加上 `+wait`，或用 `?replicas=0` 接受故障转移可能丢失锁和提交",
  ],
  ["leads to a primary that has just been replaced", "指向一个刚被替换的主节点"],
  ["try again, and stop or demote that server", "请重试，并停止那台服务器或把它降为副本"],
  ["refuses WAIT, which ?replicas=N needs", "拒绝了 `?replicas=N` 所需的 WAIT"],
  ["permit WAIT, or set ?replicas=0 in the address", "允许 WAIT，或在地址中设置 `?replicas=0`"],
  [
    "a failover may be under way, so try again; if this lasts, check the replicas and any sentinels, or set ?replicas=N",
    "可能正在故障转移，请重试；如果一直如此，请检查副本和哨兵（如果有），或设置 `?replicas=N`",
  ],
  ["its answer came too late", "它的回复来得太晚"],
  ["no answer yet", "尚未响应"],
  [
    "check that it is running, and that it announces an address that this host can reach: cluster-announce-ip, cluster-announce-hostname and cluster-announce-port, or replica-announce-ip and replica-announce-port",
    "确认它正在运行，并且通告的地址能从本机访问：检查 `cluster-announce-ip`、`cluster-announce-hostname` 和 `cluster-announce-port`，或 `replica-announce-ip` 和 `replica-announce-port`",
  ],
  ["is neither a cluster node nor a sentinel", "既不是集群节点，也不是哨兵"],
  ["is a node of a cluster", "是集群的节点"],
  ["is a sentinel", "是哨兵"],
  [
    "docs/acl.md lists the commands; if the user may read only some keys, select them by a prefix or a pattern",
    "docs/zh-CN/acl.md 列出了所需的命令；如果用户只能读取部分 key，请用前缀或匹配模式选出它们",
  ],
  ["does not offer SCAN", "不提供 SCAN"],
  ["closed the connection instead of answering SCAN", "没有响应 SCAN，而是关闭了连接"],
  [
    "a listing needs SCAN, which many proxies lack: use the address of each server behind the proxy, or inspect a lock by its key",
    "列出锁需要 SCAN，而许多代理不支持它：请使用代理后面各台服务器的地址，或按 key 查看单把锁",
  ],
  ["refuses a command in scripts, probably TIME", "拒绝在脚本中执行某条命令，很可能是 TIME"],
  [
    "use a server that allows TIME in scripts, since fencing tokens need its clock; ElastiCache Serverless is reported to refuse it, unlike a node-based cache",
    "改用允许脚本执行 TIME 的服务器，因为 fencing token 需要它的时钟；据报告 `ElastiCache Serverless` 会拒绝它，基于节点的缓存则不会",
  ],
  [
    "refuses the scripts of locks, as Alibaba Cloud's proxy does unless script_check_enable is 0",
    "拒绝了锁的脚本；`script_check_enable` 不为 0 时，阿里云的代理就会如此",
  ],
  [
    "set the instance's parameter script_check_enable to 0 in the service's console",
    "在云服务的控制台中把实例参数 `script_check_enable` 设为 0",
  ],
  [
    "runs no scripts, like Garnet without --lua --lua-transaction-mode",
    "不执行脚本，例如没有带 `--lua --lua-transaction-mode` 启动的 Garnet",
  ],
  [
    "start Garnet with both options; with --lua alone, a lock may get a second holder",
    "启动 Garnet 时带上这两个参数；只带 `--lua` 时，锁可能出现第二个持有者",
  ],
  [
    "it has evicted some, and does not show its maxmemory",
    "淘汰过 key，而且不显示它的 `maxmemory`",
  ],
  ["it has evicted some within the last minute", "最近一分钟内淘汰过 key"],
  ["it uses over 90 % of its maxmemory", "内存用量超过了 `maxmemory` 的 90%"],

  // What a level lacks.
  [
    "it does not report changed keys, so a holder notices a deleted lock only at its next renewal",
    "服务器不报告 key 的变化，持有者要到下一次续期才会发现锁被删除",
  ],
  [
    "it does not notify waiters, so they poll: they get a released lock up to 375 ms later, and in any order",
    "服务器不通知等待者，它们只能轮询，最多晚 375 毫秒才能拿到已释放的锁，而且不分先后",
  ],
]);
