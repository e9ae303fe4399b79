//! Requests that are sent together.

use std::{future::poll_fn, task::Poll};

/// Sends all requests, so that they can share batches, and returns their results in order.
///
/// The engine carries a request out after its first poll. So from then on it is enough to await
/// one at a time, and no later poll visits them all.
pub(super) async fn together<F: Future>(requests: Vec<F>) -> Vec<F::Output> {
    let mut sent = Vec::new();
    for request in requests {
        let mut request = Box::pin(request);
        let first = poll_fn(|cx| Poll::Ready(request.as_mut().poll(cx))).await;
        sent.push((request, first));
    }
    let mut results = Vec::with_capacity(sent.len());
    for (request, first) in sent {
        results.push(match first {
            Poll::Ready(result) => result,
            Poll::Pending => request.await,
        });
    }
    results
}
