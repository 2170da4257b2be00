using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Makes a broadcast's listener see the writes that preceded each message. One round covers a <i>batch</i>: all messages that have arrived when
/// the listener takes the first of them. A broadcast needs no quorum, so these reads tolerate outages.
/// </summary>
internal sealed class MessageReadScopes(NetworkCollections collections) : IMessageScopes
{
    public IAsyncEnumerator<T> Wrap<T>(IAsyncEnumerator<T> messages, Func<bool> startsBatch, CancellationToken cancellationToken) =>
        new Enumerator<T>(collections, messages, startsBatch, cancellationToken);

    private sealed class Enumerator<T>(NetworkCollections collections, IAsyncEnumerator<T> messages, Func<bool> startsBatch, CancellationToken cancellationToken)
        : IAsyncEnumerator<T>
    {
        private readonly ReadProfile _profile = new();
        private ReadScope? _scope;
        private long _batchRound;

        public T Current => messages.Current;

        // This method is not async, so that a new scope reaches the application.
        public ValueTask<bool> MoveNextAsync() => MoveNextAsync(ReadScope.GetOrBeginForListener(_profile));

        public ValueTask DisposeAsync() => messages.DisposeAsync();

        private async ValueTask<bool> MoveNextAsync(ReadScope scope)
        {
            if (!await messages.MoveNextAsync().ConfigureAwait(false))
                return false;
            var (previous, isNewBatch) = (_scope, startsBatch() || _scope is null);
            if (!isNewBatch && scope == previous)
                return true;
            (_scope, _batchRound) = (scope, isNewBatch ? ReadBarrier.LastStartedRound : _batchRound);
            var restart = scope.RestartForMessageAsync(_batchRound, cancellationToken);

            // A scope does not flow out of an operator such as Where, which therefore gets a new one for each message. The loop's body then reads
            // outside any scope, as it does after the request that started the listener has ended.
            var mayReadUnscoped = scope.HasEnded || (scope.IsImplicit && scope != previous);
            await (isNewBatch ? collections.AddUnscopedWaitsAsync(restart, scope, mayReadUnscoped, _batchRound, cancellationToken) : restart).ConfigureAwait(false);
            return true;
        }
    }
}
