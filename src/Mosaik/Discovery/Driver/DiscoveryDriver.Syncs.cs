using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

// This part of the driver runs round-trip time probes and catalog syncs, in which two nodes exchange their catalogs (lists of known peers).
// 1. A caller (SyncWaiter) starts a sync, shares a running one, or waits for the next one. The discovery state machine (_core) decides
//    which, and also starts "background" syncs that have no caller.
// 2. The sync (SyncRun) runs in its own task. All bookkeeping stays on the driver's event loop.
// 3. OnSyncFinished completes the callers, and updates the node's "faults": the connection problems that its health status shows.
internal sealed partial class DiscoveryDriver
{
    /// <summary>
    /// If a shared sync fails, callers that joined it within this time of its start receive the error. Callers that joined later retry.
    /// </summary>
    private static readonly TimeSpan SharedFailureWindow = TimeSpan.FromSeconds(1);

    private readonly Dictionary<long, SyncRun> _runningSyncs = [];
    private readonly Dictionary<PeerId, List<SyncWaiter>> _nextSyncWaiters = [];

    // The user-specified peers whose first sync has not finished. If that sync fails, a warning is logged to reveal a wrong address or id.
    private readonly HashSet<PeerId> _peersAwaitingFirstSync = [];

    /// <summary>Exchanges catalogs with a peer. <see cref="SyncTable"/> decides whether the call can share a running sync.</summary>
    public async ValueTask SyncWithAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        if (address.Id == Node.Id)
            throw new ArgumentException("A node cannot sync its catalog with itself. Pass the address of another node.", nameof(address));
        cancellationToken.ThrowIfCancellationRequested();
        Node.UpdateAddresses((book, now) => book.Add(address.Id, AddressSource.Explicit, address.Addresses, now));
        Node.RetrySilentPeer(address.Id);
        var waiter = new SyncWaiter(Scheduler);
        await InvokeAsync(_ => JoinOrStartSync(address.Id, waiter), cancellationToken).ConfigureAwait(false);
        try
        {
            await waiter.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            Post(new DiscoveryInput.Command(_ => RemoveWaiter(address.Id, waiter)));
            throw;
        }
    }

    /// <summary>
    /// Stores the peers' addresses, and schedules a catalog sync and a gossip join with each peer. Does not wait for the connections.
    /// </summary>
    public async ValueTask DialAsync(IReadOnlyList<EndpointAddress> peers, CancellationToken cancellationToken)
    {
        InitialSync.ExpectPeers(peers.Select(static p => p.Id).Where(id => id != Node.Id));
        Node.UpdateAddresses((book, now) =>
        {
            foreach (var peer in peers)
                book.Add(peer.Id, AddressSource.Explicit, peer.Addresses, now);
        });
        foreach (var peer in peers)
            Node.RetrySilentPeer(peer.Id);
        await InvokeAsync(
            now =>
            {
                _peersAwaitingFirstSync.UnionWith(peers.Select(static p => p.Id));
                _core.Dial(peers.Select(static p => p.Id), now);
                return true; // unused, but InvokeAsync needs a result
            },
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Retries a peer that was dialed before, without repeating the failure warning.</summary>
    public ValueTask RedialAsync(PeerId peer) => PostAsync(now => _core.Dial([peer], now));

    /// <summary>
    /// Called just before a sync sends its snapshot of the local catalog. From then on, new callers cannot share the sync. Returns false
    /// if the sync is deferred, which keeps all nodes from syncing with a bootstrap peer at the same time.
    /// </summary>
    public ValueTask<bool> TryBeginSendingSnapshotAsync(long syncId, CancellationToken cancellationToken) => InvokeAsync(
        _ =>
        {
            _core.OnSendingSnapshot(syncId);
            var run = _runningSyncs[syncId]; // the entry exists until the sync finishes
            run.IsDeferred = run.Waiters.Count == 0 && _core.ShouldDeferSync(syncId);
            return !run.IsDeferred;
        },
        cancellationToken);

    public ValueTask OnInboundSyncFinishedAsync(PeerId peer, bool isCompleted) => PostAsync(now =>
    {
        _core.OnInboundSyncFinished(peer, isCompleted, now);
        if (isCompleted)
            OnPeerReached(peer);
    });

    /// <summary>Clears the faults that concern the peer or its current address, and notifies the components that wait for a first catalog.</summary>
    private void OnPeerReached(PeerId peer)
    {
        var address = Node.PathTo(peer)?.ToString();

        // Reaching the peer does not prove that its DNS name resolves or that its release is supported, so those faults stay.
        Node.Faults.RemoveResolved(fault => fault is { Peer: not null, Kind: not (ContactFaultKind.NameNotResolved or ContactFaultKind.UnsupportedRelease) }
            && (fault.Peer == peer || fault.Target == address));
        Seeds.OnCatalogReceived(peer);
        InitialSync.OnCatalogReceived(peer);
        FirstRound.OnSyncFinished(peer, hasFailed: false);
    }

    /// <summary>
    /// Reports a NoAnswer fault after a failed sync, if the peer is a configured bootstrap peer and has no more specific fault.
    /// </summary>
    private void ReportUnresponsivePeer(PeerId peer)
    {
        if (_options.BootstrapPeers.FirstOrDefault(p => p.Id == peer) is not { } bootstrapPeer)
            return;
        if (Node.Faults.Current.Any(f => f.Peer == peer && f.Kind != ContactFaultKind.NoAnswer))
            return;
        IEnumerable<TransportAddress> attemptedAddresses = bootstrapPeer.Addresses.IsEmpty ? Node.GetKnownAddresses(peer) : bootstrapPeer.Addresses;
        var target = $"{peer:S}@{string.Join(',', attemptedAddresses)}".TrimEnd('@'); // ID@ADDRESSES, or only the id
        Node.Faults.Report(new ContactFault(ContactFaultKind.NoAnswer, target) { Peer = peer });
    }

    /// <summary>Returns false if the per-peer sync limit is reached, in which case the caller is queued for the next sync.</summary>
    private bool JoinOrStartSync(PeerId peer, SyncWaiter waiter)
    {
        if (_core.RequestSync(peer) is not { } sync)
        {
            WaitForNextSync(peer, waiter);
            return false;
        }
        if (sync.IsNew)
            Run(sync, isBackground: false);
        var run = _runningSyncs[sync.SyncId];
        var isFirstAttempt = waiter.Run is null;
        waiter.RetriesOnFailure = isFirstAttempt && (run.IsBackground || TimeProvider.GetElapsedTime(run.StartedAt) >= SharedFailureWindow);
        waiter.Run = run;
        run.Waiters.Add(waiter);
        return true;
    }

    /// <summary>
    /// Removes a caller that has canceled its wait. Cancels the sync too, unless it has other callers or is a background sync.
    /// </summary>
    private void RemoveWaiter(PeerId peer, SyncWaiter waiter)
    {
        if (_nextSyncWaiters.TryGetValue(peer, out var waiters) && waiters.Remove(waiter) && waiters.Count == 0)
            _nextSyncWaiters.Remove(peer);
        if (waiter.Run is not { } run || !run.Waiters.Remove(waiter))
            return;
        if (run.Waiters.Count == 0 && !run.IsBackground)
            run.Cancellation.Cancel();
    }

    /// <summary>Fails all waiting callers after the loop has exited.</summary>
    private void FailSyncWaiters()
    {
        var exception = new NetworkClosedException();
        foreach (var run in _runningSyncs.Values)
            run.Complete(exception);
        foreach (var waiter in _nextSyncWaiters.Values.SelectMany(static w => w))
            waiter.Result.TrySetException(exception);
    }

    /// <summary>Starts the task for a sync, whose id and peer are in <paramref name="start"/>. Does not wait for the task.</summary>
    private void Run(SyncStart start, bool isBackground)
    {
        var run = new SyncRun(CancellationTokenSource.CreateLinkedTokenSource(Node.Termination), isBackground, TimeProvider.GetTimestamp());
        _runningSyncs[start.SyncId] = run;
        _tasks.Start(async () =>
        {
            var error = await TrySyncAsync(start, run.Cancellation.Token).ConfigureAwait(false);
            await PostAsync(now => OnSyncFinished(start, run, error, now)).ConfigureAwait(false);
        });
    }

    private async ValueTask<Exception?> TrySyncAsync(SyncStart start, CancellationToken cancellationToken)
    {
        try
        {
            await CatalogSync.InitiateAsync(this, start, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (OperationCanceledException e)
        {
            return Node.Termination.IsCancellationRequested ? new NetworkClosedException(e) : e;
        }
        catch (MosaikException e)
        {
            return e is LinkException ? DiscoveryException.Link(start.Peer, "A catalog sync", e) : e;
        }
    }

    private void OnSyncFinished(SyncStart start, SyncRun run, Exception? error, DiscoveryTime now)
    {
        _runningSyncs.Remove(start.SyncId);
        // A clock skew error counts as a success, because the catalogs were merged before the skew was measured.
        var outcome = error switch
        {
            null when run.IsDeferred => SyncOutcome.Deferred,
            null or DiscoveryException { Error: DiscoveryError.ClocksDiffer } => SyncOutcome.Succeeded,
            DiscoveryException { Error: DiscoveryError.DifferentNetwork } => SyncOutcome.DifferentNetwork,
            _ => SyncOutcome.Failed,
        };
        _core.OnSyncFinished(start, outcome, now);
        ReportSyncOutcome(start.Peer, outcome, error);
        if (outcome == SyncOutcome.Failed && error is not NetworkClosedException)
            RequeueWaiters(start.Peer, run);
        run.Complete(error);
        run.Cancellation.Dispose(); // disposed only now, because RemoveWaiter can use it until the waiters are completed
        // Serve the callers that were waiting for this sync to finish. The first caller starts a new sync, and the others share it.
        if (!_nextSyncWaiters.Remove(start.Peer, out var waiters))
            return;
        ApplyEffects(now); // first start any follow-up sync, so that the waiters can join it
        foreach (var waiter in waiters)
            JoinOrStartSync(start.Peer, waiter);
    }

    /// <summary>Updates the faults and metrics, and logs a failure.</summary>
    private void ReportSyncOutcome(PeerId peer, SyncOutcome outcome, Exception? error)
    {
        // Cancellation and this node's shutdown say nothing about the peer.
        var peerError = outcome == SyncOutcome.Failed && error is MosaikException and not NetworkClosedException ? error : null;
        if (outcome == SyncOutcome.Succeeded)
            OnPeerReached(peer);
        else if (peerError is not null)
            ReportUnresponsivePeer(peer);
        if (peerError is not null || outcome == SyncOutcome.DifferentNetwork)
            FirstRound.OnSyncFinished(peer, hasFailed: peerError is not null);
        if (error is not (OperationCanceledException or NetworkClosedException))
            _metrics.OnSync(outcome is SyncOutcome.Succeeded or SyncOutcome.Deferred);

        // A node with Raft groups may log below Warning (WaitingLogLevel), because its health check already reports missing peers.
        var isFirstSync = _peersAwaitingFirstSync.Remove(peer);
        if (outcome == SyncOutcome.DifferentNetwork)
            DiscoveryLog.DifferentNetwork(Logger, peer);
        else if (isFirstSync && peerError is not null)
            DiscoveryLog.ConfiguredPeerUnreachable(
                Logger, Local.Entry.Groups.IsEmpty ? LogLevel.Warning : Node.WaitingLogLevel, peer, peerError.Message);
        else if (error is not null && outcome != SyncOutcome.Succeeded)
            DiscoveryLog.SyncFailed(Logger, peer, error.Message);
    }

    /// <summary>
    /// After a sync fails, queues another attempt for the callers that joined it late. The failure may not apply to those callers, because
    /// the sync may have used outdated addresses or started before the peer was running.
    /// </summary>
    private void RequeueWaiters(PeerId peer, SyncRun run)
    {
        foreach (var waiter in run.Waiters.FindAll(static w => w.RetriesOnFailure))
        {
            run.Waiters.Remove(waiter);
            WaitForNextSync(peer, waiter);
        }
    }

    private void WaitForNextSync(PeerId peer, SyncWaiter waiter)
    {
        if (!_nextSyncWaiters.TryGetValue(peer, out var waiters))
            _nextSyncWaiters[peer] = waiters = [];
        waiters.Add(waiter);
    }

    private void StartRttProbe(PeerId peer) => _tasks.Start(async () =>
    {
        // An existing connection already provides the RTT, so no ping is needed.
        var rtt = Node.TryGetRtt(peer) ?? (await Ping.TryRunAsync(this, peer, Node.Termination).ConfigureAwait(false))?.Rtt;
        if (rtt is { } sample) // a failed probe is tried again in the next interval
            RecordRttSample(peer, sample);
        await PostAsync(now => _core.OnRttProbeFinished(peer, now)).ConfigureAwait(false);
    });

    private sealed class SyncRun(CancellationTokenSource cancellation, bool isBackground, long startedAt)
    {
        public long StartedAt { get; } = startedAt;

        public CancellationTokenSource Cancellation { get; } = cancellation;

        public bool IsBackground { get; } = isBackground;

        public List<SyncWaiter> Waiters { get; } = [];

        public bool IsDeferred { get; set; }

        public void Complete(Exception? error)
        {
            foreach (var waiter in Waiters)
            {
                if (error is null)
                    waiter.Result.TrySetResult();
                else
                    waiter.Result.TrySetException(error);
            }

            Waiters.Clear(); // a later cancellation must not touch the disposed token source
        }
    }

    private sealed class SyncWaiter(TaskScheduler scheduler)
    {
        public Completion Result { get; } = new(scheduler);

        public SyncRun? Run { get; set; }

        /// <summary>
        /// Whether the caller gets one more attempt if the sync fails. True if the caller joined a sync that was started in the background
        /// or well before the call.
        /// </summary>
        public bool RetriesOnFailure { get; set; }
    }
}
