if redis.call('PEXPIRE', KEYS[1], ARGV[2]) == 1 then return {ARGV[1], 'renewed'} end
return {ARGV[1], 'gone'}
