//! Awaits the answers of several nodes at the same time.

use std::{future::poll_fn, pin::Pin, rc::Rc, task::Poll};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::Timestamp;

use crate::{
    clock::{self, Timers},
    engine::limits::MINORITY_LIMIT,
    error::NodeError,
};

/// The answers of several nodes.
pub(in crate::engine::quorum) type Answers<A> = [Result<A, NodeError>];

/// Returns the results of all calls, in the order of the calls.
pub(in crate::engine::quorum) async fn each<F: Future<Output: Clone> + Unpin>(
    calls: impl IntoIterator<Item = F>,
) -> Vec<F::Output> {
    each_until(calls, |_| false).await
}

/// Like [`each`], but returns as soon as `are_enough` accepts the results so far.
pub(in crate::engine::quorum) async fn each_until<F: Future<Output: Clone> + Unpin>(
    calls: impl IntoIterator<Item = F>,
    are_enough: impl Fn(Vec<F::Output>) -> bool,
) -> Vec<F::Output> {
    let mut calls: Vec<_> = calls.into_iter().collect();
    let mut answers: Vec<_> = calls.iter().map(|_| None).collect();
    poll_fn(|cx| {
        let mut is_open = false;
        let mut is_new = false;
        for (call, answer) in calls.iter_mut().zip(&mut answers) {
            if answer.is_some() {
                continue;
            }
            if let Poll::Ready(result) = Pin::new(call).poll(cx) {
                *answer = Some(result);
                is_new = true;
            } else {
                is_open = true;
            }
        }
        let is_over = !is_open || is_new && are_enough(answers.iter().flatten().cloned().collect());
        if is_over { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    answers.into_iter().flatten().collect()
}

/// Like [`each`], but once `are_enough` accepts the results so far, waits only briefly for the others.
/// Those that are still missing then are `None`.
pub(in crate::engine::quorum) async fn each_with_grace<F: Future>(
    timers: &Rc<Timers>,
    calls: impl IntoIterator<Item = F>,
    are_enough: impl Fn(&[Option<F::Output>]) -> bool,
) -> Vec<Option<F::Output>> {
    let began = clock::now();
    let numbered = |(index, call): (usize, F)| async move { (index, call.await) };
    let mut calls: FuturesUnordered<_> = calls.into_iter().enumerate().map(numbered).collect();
    let mut answers: Vec<_> = (0..calls.len()).map(|_| None).collect();
    let mut end = Timestamp::MAX;
    loop {
        if end == Timestamp::MAX && are_enough(&answers) {
            // Wait for the rest as long again as the first answers took, plus a margin. If the
            // first nodes are distant, the others probably are too.
            end = clock::now() + clock::now().since(began) + MINORITY_LIMIT;
        }
        let Some((index, result)) = timers.timeout_at(end, calls.next()).await.flatten() else {
            return answers;
        };
        if let Some(answer) = answers.get_mut(index) {
            *answer = Some(result);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;
    use crate::engine::protocol::Answering;

    #[test]
    fn a_call_waits_for_no_more_replies_than_needed() {
        let answered = || -> Answering<()> { Box::pin(ready(())) };
        let calls = vec![answered(), Box::pin(pending()), answered()];
        let two = each_until(calls, |answers| answers.len() == 2);
        assert_eq!(smol::block_on(two).len(), 2);
        assert_eq!(smol::block_on(each(vec![answered(), answered(), answered()])).len(), 3);
    }
}
