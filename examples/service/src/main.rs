//! A web service that holds a lock while it handles a request.
//!
//! ```text
//! cargo run --manifest-path examples/service/Cargo.toml -- redis://127.0.0.1:6379
//! curl -X POST http://127.0.0.1:3000/stock/sku_1001/sell
//! ```
//!
//! Start it several times, on several hosts: no two of them sell the same product at the same time.

use std::{
    collections::HashMap,
    error::Error,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use axum::{
    Router,
    extract::{Path, State},
    http::StatusCode,
    routing::post,
};
use tenure::{
    Client, FencingToken, LockOptions,
    error::{AcquireError, RunError},
    options::Wait,
};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "redis://127.0.0.1:6379".into());
    let port = std::env::args().nth(2).unwrap_or_else(|| "3000".into());
    let client = Client::connect(&address)?;
    // The wait must end before the caller gives up.
    let options = LockOptions::new().wait(Wait::Within(Duration::from_secs(2)));
    let service = service(client.clone(), options);
    let listener = tokio::net::TcpListener::bind(format!("127.0.0.1:{port}")).await?;
    let stopped = stop_signal()?;
    println!("listening on http://{}", listener.local_addr()?);
    axum::serve(listener, service).with_graceful_shutdown(stopped).await?;
    // Waits for the answers to all releases, so that the next instance need not wait for a TTL.
    Ok(client.close().await?)
}

/// Resolves at Ctrl-C, or at the SIGTERM with which systemd and Kubernetes stop a service.
fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    #[cfg(unix)]
    let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    #[cfg(windows)]
    let mut terminate = tokio::signal::windows::ctrl_shutdown()?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = tokio::signal::ctrl_c() => {}
        }
    })
}

/// One client serves all requests: it has one connection and any number of locks.
struct Shop {
    client: Client,
    options: LockOptions,
    stock: Mutex<HashMap<String, u32>>,
}

fn service(client: Client, options: LockOptions) -> Router {
    let shop = Shop { client, options, stock: Mutex::default() };
    Router::new().route("/stock/{sku}/sell", post(sell)).with_state(Arc::new(shop))
}

type Answer = (StatusCode, String);

/// If the caller hangs up, axum drops this future, and the lock is released.
async fn sell(State(shop): State<Arc<Shop>>, Path(sku): Path<String>) -> Answer {
    let lock = shop.client.lock(format!("stock:{sku}")).with_options(shop.options.clone());
    match lock.run(async |lease| shop.take_one(&sku, lease.fencing_token()).await).await {
        Ok(answer) => answer,
        // Another request is selling this product: the caller may try again.
        Err(RunError::Acquire(error @ AcquireError::TimedOut { .. })) => {
            (StatusCode::CONFLICT, error.to_string())
        }
        // The piece is sold. Its lock ends by itself.
        Err(RunError::Release { output, .. }) => output,
        // The piece may be sold, so only a request with an order ID could be repeated safely.
        Err(error @ RunError::Lost { .. }) => (StatusCode::GATEWAY_TIMEOUT, error.to_string()),
        // The servers are out of reach, and the sale did not begin.
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}

impl Shop {
    /// Stands for the work on a database, which should refuse a smaller number than it has seen.
    async fn take_one(&self, sku: &str, number: FencingToken) -> Answer {
        let left = self.left(sku);
        tokio::task::yield_now().await;
        let Some(left) = left.checked_sub(1) else {
            return (StatusCode::GONE, format!("{sku} is sold out\n"));
        };
        self.lock_stock().insert(sku.to_owned(), left);
        (StatusCode::OK, format!("sold one {sku} as number {number}, {left} left\n"))
    }

    fn left(&self, sku: &str) -> u32 {
        self.lock_stock().get(sku).copied().unwrap_or(STOCK)
    }

    fn lock_stock(&self) -> std::sync::MutexGuard<'_, HashMap<String, u32>> {
        self.stock.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What there is to sell of each product.
const STOCK: u32 = 10;

#[cfg(test)]
mod tests {
    use axum::{body::Body, http::Request};
    use tower::ServiceExt as _;

    use super::*;

    /// The TTL is longer than any test, so that the host's speed decides nothing.
    fn options(wait: Wait) -> LockOptions {
        LockOptions::new().ttl(Duration::from_secs(600)).wait(wait)
    }

    async fn post(service: &Router, path: &str) -> StatusCode {
        let request = Request::post(path).body(Body::empty()).unwrap();
        service.clone().oneshot(request).await.unwrap().status()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_piece_is_sold_twice() {
        let service = service(Client::connect("memory://").unwrap(), options(Wait::Forever));
        let mut buyers = Vec::new();
        for _ in 0..STOCK + 5 {
            let service = service.clone();
            buyers.push(tokio::spawn(async move { post(&service, "/stock/a/sell").await }));
        }
        let mut sold = 0;
        for buyer in buyers {
            match buyer.await.unwrap() {
                StatusCode::OK => sold += 1,
                status => assert_eq!(status, StatusCode::GONE),
            }
        }
        assert_eq!(sold, STOCK);
    }

    #[tokio::test]
    async fn a_product_that_somebody_else_sells_is_a_conflict() {
        let client = Client::connect("memory://").unwrap();
        let one_try = options(Wait::Within(Duration::ZERO));
        let service = service(client.clone(), one_try.clone());
        let _guard = client.lock("stock:a").with_options(one_try).acquire().await.unwrap();
        assert_eq!(post(&service, "/stock/a/sell").await, StatusCode::CONFLICT);
        assert_eq!(post(&service, "/stock/b/sell").await, StatusCode::OK);
    }
}
