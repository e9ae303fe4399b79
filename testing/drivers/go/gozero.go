//go:build !nogozero

package main

import (
	"time"

	"github.com/zeromicro/go-zero/core/logx"
	gozero "github.com/zeromicro/go-zero/core/stores/redis"
)

func goZeroLocks(server string, ttl time.Duration) (func(key string) lock, error) {
	// go-zero logs statistics to the standard output.
	logx.Disable()
	client, err := gozero.NewRedis(gozero.RedisConf{Host: server, Type: gozero.NodeType})
	return func(key string) lock {
		l := gozero.NewRedisLock(client, key)
		l.SetExpire(int(ttl.Seconds()))
		return goZero{l}
	}, err
}

type goZero struct{ *gozero.RedisLock }

func (l goZero) try() (bool, error)     { return l.Acquire() }
func (l goZero) acquire() error         { return poll(l.try) }
func (l goZero) extend() (bool, error)  { return l.Acquire() }
func (l goZero) release() (bool, error) { return l.Release() }
