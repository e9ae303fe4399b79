package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func ExampleOpen() {
	// For a cluster, add IsClusterMode. For Sentinel, give the sentinels' addresses and MasterName.
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx := context.Background()
	// This context limits the wait, and not the lease.
	wait, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	guard, err := client.Lock("order:7", tenure.Options{}).Acquire(wait)
	if err != nil {
		log.Print(err)
		return
	}
	// Release takes the context of the whole operation. One that has ended counts as a sign of overload.
	defer guard.Release(ctx)

	fmt.Println("held:", guard.Err() == nil)
	// Output: held: true
}

func ExampleOpenQuorum() {
	// These may be the clients of your redsync pools. Without any, call OpenURL("redis://a,redis://b,redis://c").
	var models []*redis.Client
	for _, address := range []string{"a:6379", "b:6379", "c:6379"} {
		model := redis.NewClient(&redis.Options{Addr: address})
		defer model.Close()
		models = append(models, model)
	}
	client, err := tenure.OpenQuorum(models)
	if err != nil {
		log.Print(err)
		return
	}
	defer client.Close()

	ctx := context.Background()
	// New servers grant nothing for 30 s, unless you have run `tenure init`.
	wait, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	guard, err := client.Lock("order:7", tenure.Options{}).Acquire(wait)
	if err != nil {
		log.Print(err)
		return
	}
	// Release takes the context of the whole operation. One that has ended counts as a sign of overload.
	defer guard.Release(ctx)

	fmt.Println("fencing token:", guard.FencingToken())
}

func ExampleLock_Run() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	lock := client.Lock("order:7", tenure.Options{TTL: 30 * time.Second, MaxHold: time.Hour})
	err = lock.Run(context.Background(), func(ctx context.Context, guard *tenure.Guard) error {
		for parcel := range 2 {
			// The context ends before another client can have the lock.
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			fmt.Println("shipping parcel", parcel)
		}
		return nil
	})
	if err != nil {
		log.Print(err)
	}
	// Output:
	// shipping parcel 0
	// shipping parcel 1
}

func ExampleLock_TryAcquire() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx := context.Background()
	lock := client.Lock("report", tenure.Options{})
	for range 2 {
		guard, err := lock.TryAcquire(ctx)
		switch {
		case errors.Is(err, tenure.ErrBusy):
			fmt.Println("somebody else writes the report")
		case err != nil:
			// Nobody may be writing it.
			log.Print(err)
		default:
			defer guard.Release(ctx)
			fmt.Println("writing the report")
		}
	}
	// Output:
	// writing the report
	// somebody else writes the report
}
