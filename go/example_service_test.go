package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"example.com/tenure"
)

func ExampleClient_Ping() {
	client, err := tenure.OpenURL("redis://" + os.Getenv("REDIS_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	// Opening connects to nothing, so a wrong address or password shows only now.
	if err := client.Ping(context.Background()); err != nil {
		log.Print(err)
		return
	}
	fmt.Println("ready")
	// Output: ready
}

func ExampleLock_Inspect() {
	client, err := tenure.OpenURL("redis://" + os.Getenv("REDIS_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	lock := client.Lock("report:daily", tenure.Options{Label: "reports-1"})
	err = lock.Run(context.Background(), func(ctx context.Context, _ *tenure.Guard) error {
		// Any client may ask.
		state, err := lock.Inspect(ctx)
		if err != nil {
			return err
		}
		fmt.Println(state.Holder, "holds it, and", state.Waiting, "wait")
		return nil
	})
	if err != nil {
		log.Print(err)
	}
	// Output: reports-1 holds it, and 0 wait
}

func ExampleLock_SplitError() {
	client, err := tenure.OpenURL("redis://" + os.Getenv("REDIS_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx := context.Background()
	order := client.Lock("order:8", tenure.Options{})
	printer := client.Lock("printer:1", tenure.Options{})
	// Somebody else is printing.
	if _, err := printer.Acquire(ctx); err != nil {
		log.Print(err)
		return
	}

	err = order.TryRun(ctx, func(ctx context.Context, _ *tenure.Guard) error {
		return printer.TryRun(ctx, func(context.Context, *tenure.Guard) error { return nil })
	})
	// err matches ErrBusy, but not because another client is shipping the order.
	ofLock, ofWork := order.SplitError(err)
	fmt.Println("the order was busy:", errors.Is(ofLock, tenure.ErrBusy))
	fmt.Println("the work has failed:", ofWork != nil)
	// Output:
	// the order was busy: false
	// the work has failed: true
}
