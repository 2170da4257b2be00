using Microsoft.Extensions.Logging;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// The snapshot store for an <see cref="IStateTransfer"/> state machine. Instead of a full snapshot, a member sends only an offer:
/// application-defined data that describes how to get the state. The receiving state machine then fetches the state itself.
/// </summary>
/// <remarks>
/// The sender calls <see cref="CreateOffer"/>. The receiver passes the offer to <see cref="StartFetch"/>, polls until the fetch is done, and
/// loads the result like a full snapshot.
/// </remarks>
/// <param name="machine">The state machine. It is never replaced, because only groups that retain their whole log rebuild it.</param>
/// <param name="withGroupState">Prepends the Raft group's own state (replicated clock and deduplication ids) to a snapshot.</param>
/// <param name="fullStore">Saves and loads full snapshots.</param>
/// <param name="linkContext">Supplies the node's scheduler, clock and shutdown token.</param>
/// <param name="context">The group's context.</param>
internal sealed partial class TransferStore(
    IStateTransfer machine, Func<ISnapshotable, ISnapshotable> withGroupState, IStateStore fullStore, LinkContext linkContext, GroupContext context)
    : IFetchingStore
{
    // These labels derive the signature of the catch-up mechanism. They are part of group ids, so they must never change.
    public const string TypedStateLabel = "typed state", CustomTransferLabel = "state transfer";

    /// <summary>
    /// A fetch that is not polled for this long is canceled. The timeout is needed because the catch-up protocol silently stops polling
    /// when the leader changes or the node leaves the group.
    /// </summary>
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(10);

    private StateFetch? _lastFetch;

    public TimeSpan FetchTimeout => machine.FetchTimeout;

    /// <summary>
    /// Creates the snapshot store for a state machine: a <see cref="TransferStore"/> if the state machine implements
    /// <see cref="IStateTransfer"/>, or otherwise the ordinary store for full snapshots.
    /// </summary>
    public static IStateStore Create<TCommand, TQuery, TResult>(object machine, StateMachineAdapter<TCommand, TQuery, TResult> adapter, GroupContext context)
    {
        var fullStore = adapter.CreateSnapshotStore(context);
        if (machine is not IStateTransfer fetcher)
            return fullStore;
        return new TransferStore(fetcher, adapter.WithGroupState, fullStore, context.Discovery.Driver.Node.Links, context);
    }

    /// <summary>Returns the signature (configuration fingerprint) of the catch-up mechanism, which is part of the group id.</summary>
    /// <exception cref="MosaikConfigurationException">
    /// The state machine implements <see cref="IStateTransfer"/>, but does not use snapshots.
    /// </exception>
    public static UniqueId GetSignature(object machine, IStateSync sync)
    {
        // A handwritten Load cannot read a typed snapshot, nor the reverse.
        var signature = sync is SnapshotSync && machine is ISnapshotable { TypedState: not null } ? sync.Signature.Derive(TypedStateLabel) : sync.Signature;
        if (machine is not IStateTransfer)
            return signature;
        if (sync is SnapshotSync)
            return signature.Derive(CustomTransferLabel);
        throw new MosaikConfigurationException(
            "StateSync", $"must be {nameof(SnapshotSync)}, because {machine.GetType().Name} implements {nameof(IStateTransfer)}");
    }

    public ISnapshotReader Save() => fullStore.Save();

    /// <summary>Saves a snapshot in which the offer takes the place of the state machine's data.</summary>
    public ISnapshotReader CreateOffer() => new StateMachineSnapshotStore(() => withGroupState(new OfferSnapshot(machine)), context).Save();

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks) => fullStore.Load(chunks);

    /// <summary>Like <see cref="Load"/>, but dequeues each chunk so that its memory can be freed early.</summary>
    public void Consume(Queue<ReadOnlyMemory<byte>> chunks) => fullStore.Consume(chunks);

    public IStateFetch StartFetch(PeerId source, IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        _lastFetch?.Close();
        var fetch = new StateFetch(linkContext);
        ReadOnlyMemory<byte>[] offer = [.. chunks];
        linkContext.Scheduler.Post(() => RunAsync(fetch, source, offer));
        return _lastFetch = fetch;
    }

    [LoggerMessage(4090, LogLevel.Warning,
        "Group {Group:N}: the state machine failed to fetch the state that {Peer:N} offered. The state will be "
        + "requested from another member.", EventName = "NotFetched")]
    private static partial void FetchFailed(ILogger logger, Exception error, GroupId group, PeerId peer);

    private async Task RunAsync(StateFetch fetch, PeerId source, ReadOnlyMemory<byte>[] chunks)
    {
        IReadOnlyList<ReadOnlyMemory<byte>>? state = null;
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(linkContext.Termination);
        var watchTask = fetch.CancelWhenClosedOrUnpolledAsync(cancellation);
        try
        {
            // The last chunk is the offer, which the fetched state replaces. Earlier chunks hold the state that the group maintains.
            if (chunks.Length == 0)
                throw new MosaikDecodeException("the state transfer contains no offer", 0);
            var fetchedChunks = await Deadline.RunAsync<IReadOnlyList<ReadOnlyMemory<byte>>>(
                linkContext.TimeProvider,
                machine.FetchTimeout,
                "Fetching a snapshot",
                source,
                token => new(machine.FetchAsync(source, chunks[^1], token).WaitAsync(token)),
                cancellation.Token).ConfigureAwait(false);
            state = [.. chunks[..^1], .. fetchedChunks];
        }
        catch (Exception error)
        {
            if (!cancellation.IsCancellationRequested)
                FetchFailed(context.Logger, error, context.GroupId, source);
        }

        fetch.Complete(state);
        try
        {
            await watchTask.ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            FetchFailed(context.Logger, error, context.GroupId, source); // a cancellation callback has thrown
        }
    }

    private sealed class OfferSnapshot(IStateTransfer machine) : ISnapshotable
    {
        public IEnumerable<ReadOnlyMemory<byte>> Save() => [machine.Offer().ToArray()];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => machine.Load(pieces);
    }

    private sealed class StateFetch(LinkContext linkContext) : IStateFetch
    {
        private readonly Signal _pollSignal = new(linkContext.Scheduler, linkContext.TimeProvider);
        private volatile IReadOnlyList<ReadOnlyMemory<byte>>? _state;
        private volatile bool _isCompleted, _isClosed;

        public FetchProgress Poll(out IReadOnlyList<ReadOnlyMemory<byte>> chunks)
        {
            _pollSignal.Set();
            chunks = [];
            if (!_isCompleted)
                return FetchProgress.Running;
            var state = _state;
            Close(); // the result has been collected, so _state can be released
            if (state is null)
                return FetchProgress.Failed;
            chunks = state;
            return FetchProgress.Done;
        }

        public void Complete(IReadOnlyList<ReadOnlyMemory<byte>>? state)
        {
            _state = state;
            _isCompleted = true;
        }

        public void Close()
        {
            _isClosed = true;
            _pollSignal.Set();
        }

        /// <summary>Cancels the fetch when it is closed or no longer polled, and releases the fetched state.</summary>
        public async Task CancelWhenClosedOrUnpolledAsync(CancellationTokenSource cancellation)
        {
            while (!_isClosed && await _pollSignal.WaitAsync(PollTimeout).ConfigureAwait(false))
                continue; // each poll restarts the timeout
            _state = null;
            cancellation.Cancel();
        }
    }
}
