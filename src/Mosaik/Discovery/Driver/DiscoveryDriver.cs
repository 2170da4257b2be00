using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Discovery.Signatures;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Maintains the catalog: this node's list of peer entries, the signed self-descriptions that nodes spread by gossip and by pairwise syncs.
/// Runs the <see cref="DiscoveryCore"/> state machine on a single event loop. The loop feeds inputs from a bounded mailbox to the core,
/// manages the core's timer, and performs the actions (effects) that the core requests.
/// </summary>
/// <remarks>
/// Signature verification, signing and network I/O run in background tasks that the driver owns. The tasks post their results to the
/// mailbox, and the loop rechecks each result against the current state. Other threads read the peer catalog through a volatile reference
/// to an immutable snapshot. An exception on the loop stops the node.
/// </remarks>
internal sealed partial class DiscoveryDriver : ISubsystem
{
    /// <summary>What to do about <see cref="IsolationCause"/>.</summary>
    public const string IsolationFix =
        "Set Reach to ThisMachine, LocalNetwork or Internet, or list a seed node in Peers. If other nodes connect to this node, add NoPeers to Allow.";

    private const int MailboxCapacity = 4096;
    private const int MaxInputsPerIteration = 64;
    private const int MaxUnpacedGroups = 64;

    private static readonly TimeSpan LocalEntryDebounceDelay = TimeSpan.FromMilliseconds(5), PacingPerGroup = TimeSpan.FromMilliseconds(1);
    private static readonly Tag EmptyTag = "";

    private readonly DiscoveryOptions _options;
    private readonly DiscoveryCore _core;
    private readonly Mailbox<DiscoveryInput> _mailbox;
    private readonly DiscoveryMetrics _metrics;
    private readonly LogLimiter _logLimiter;
    private readonly TaskSet _tasks;
    private readonly IGossip? _gossip;
    private readonly Announcer? _announcer; // sends and receives peer entries by gossip
    private readonly Alarm _alarm;
    private readonly long _startTimestamp;
    private CatalogState _state;
    private SignedPeerEntry _publishedEntry;
    private TimeSpan? _signingDeadline; // when the pending changes to the local entry are signed
    private TimeSpan _nextGroupChangeAt; // the earliest time at which a version with another number of groups is signed
    private Task _loop = Task.CompletedTask;
    private int _localEntryChanged; // an interlocked flag

    /// <summary>
    /// Creates the driver without starting it. The driver disposes <paramref name="gossip"/>. Without gossip, entries propagate only
    /// through catalog syncs.
    /// </summary>
    public DiscoveryDriver(
        LocalNode node, DiscoveryOptions options, RandomSource random, Meter meter, ILogger logger, IGossip? gossip = null)
    {
        Node = node;
        Logger = logger;
        _options = options;
        _startTimestamp = TimeProvider.GetTimestamp();
        _mailbox = new Mailbox<DiscoveryInput>(MailboxCapacity, Scheduler);
        _metrics = new DiscoveryMetrics(meter, node.NetworkId);
        _logLimiter = new LogLimiter(TimeProvider);
        _versionLogLimiter = new LogLimiter(TimeProvider, TimeSpan.FromMinutes(1));
        _tasks = new TaskSet(Scheduler);
        _core = new DiscoveryCore(node.NetworkId, node.Id, options, random, usesGossip: gossip is not null);
        _gossip = gossip;
        _announcer = gossip is null ? null : new Announcer(this, gossip);
        _peersAwaitingFirstSync.UnionWith(options.BootstrapPeers.Select(static p => p.Id));
        InitialSync = new InitialSyncTracker(TimeProvider);
        InitialSync.ExpectPeers(_peersAwaitingFirstSync.Where(id => id != node.Id));
        _state = _core.State;
        _metrics.SetCatalogSize(_state.CountPeers(WallMs));
        Random = random;
        _core.SetClockBaseline(Now);
        Local = new LocalEntry(node.SecretKey, node.NetworkId, node.Address, options.Tags, WallMs, options.Gossip.EmulatesRust, _core.Layout);
        Hub = new DiscoveryHub(Scheduler, options.EventsBacklog);
        EntryVerifier = new PeerEntryVerifier(new SignatureVerifier(SignatureCache.Shared), new SignatureBudget(), Scheduler, TimeProvider);
        ClockSkew = new ClockSkewDetector(this, options);
        Duplicates = new DuplicateDetector(this);
        Seeds = new SeedTracker(this);
        Readiness = new ReadinessRegistry(Seeds);
        Poller = options.IsObserver ? new CatalogPoller(this) : null;
        _publishedEntry = Local.LastSigned;
        _alarm = new Alarm(TimeProvider, () => _mailbox.TryPost(DiscoveryInput.Wake)); // if the mailbox is full, the loop is awake
    }

    public string Name => "discovery";

    public LocalNode Node { get; }

    public ILogger Logger { get; }

    public RandomSource Random { get; }

    public DiscoveryOptions Options => _options;

    /// <summary>The maximum round-trip time of usable peers, or null for no limit.</summary>
    public TimeSpan? MaxRtt => _options.MaxRtt;

    public TimeSpan RttProbeInterval => _options.RttProbeInterval;

    /// <summary>This node's own peer entry, including changes that have not been signed yet.</summary>
    public LocalEntry Local { get; }

    /// <summary>Notifies the subscribers on this node of catalog changes.</summary>
    public DiscoveryHub Hub { get; }

    public PeerEntryVerifier EntryVerifier { get; }

    /// <summary>Tracks whether the initial catalog syncs with the expected peers have completed.</summary>
    public InitialSyncTracker InitialSync { get; }

    public FirstRoundTracker FirstRound { get; } = new();

    /// <summary>Tracks the reachability of the seeds: the configured addresses through which this node joins the network.</summary>
    public SeedTracker Seeds { get; }

    /// <summary>The components that determine whether the node is ready.</summary>
    public ReadinessRegistry Readiness { get; }

    public ClockSkewDetector ClockSkew { get; }

    /// <summary>Polls other nodes' catalogs if this node is an observer (a read-only node that does not gossip). Otherwise null.</summary>
    public CatalogPoller? Poller { get; }

    /// <summary>Whether the node has no gossip neighbors. An observer counts as isolated if its catalog is empty.</summary>
    public bool IsIsolated => Poller is null ? Neighbors.Count == 0 : State.SignedEntries.Count == 0;

    /// <summary>Sentences that say that the node has no way to find a peer, and what to do. Null if it has a way, or has ever had a peer.</summary>
    public string? IsolationCause => InitialSync.LacksPeerSource ? $"This node has no way to find a peer. {IsolationFix}" : null;

    public TimeProvider TimeProvider => Node.Links.TimeProvider;

    public TaskScheduler Scheduler => Node.Links.Scheduler;

    /// <summary>Milliseconds since the Unix epoch.</summary>
    public long WallMs => TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    public DiscoveryTime Now => new(WallMs, TimeProvider.GetElapsedTime(_startTimestamp));

    /// <summary>The signed version of <see cref="Local"/> that this node currently announces to its peers.</summary>
    public SignedPeerEntry PublishedEntry => Volatile.Read(ref _publishedEntry);

    /// <summary>The current snapshot of other nodes' entries. Reading it takes no lock.</summary>
    public CatalogState State => Volatile.Read(ref _state);

    /// <summary>The current catalog. If the local entry has pending changes, the getter signs the entry first.</summary>
    public Catalog Catalog => CreateCatalog(State);

    /// <summary>Combines a state snapshot with the signed local entry.</summary>
    public Catalog CreateCatalog(CatalogState state) => new(state, Local.Sign(WallMs), TimeProvider);

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        WarnIfEmptyTag(_options.Tags.AsSpan());
        Local.Changed = OnLocalEntryChanged;
        Node.AddressChanged = OnAddressChanged;
        Node.ConnectionLost = peer => Post(new DiscoveryInput.Command(now => _core.OnConnectionLost(peer, now)));
        Node.PeerReturned = peer => Post(new DiscoveryInput.Command(now => _core.OnPeerReturned(peer, now)));
        Node.Links.RttObserver = RecordRttSample;
        // Bootstrap peers may not have started yet, so they get extra (hedged) connection attempts.
        Node.HedgeDelayProvider = peer => _options.BootstrapPeers.Any(p => p.Id == peer) ? BootstrapRedials.CreateSchedule(Random) : [];
        Node.UpdateAddresses((book, now) =>
        {
            book.CatalogLookup = GetCatalogAddresses;
            foreach (var peer in _options.BootstrapPeers)
                book.Add(peer.Id, AddressSource.Explicit, peer.Addresses, now);
        });
        Node.Router.Register(WireProtocol.Sync, new CatalogSyncHandler(this));
        Node.Router.Register(WireProtocol.Ping, new PingHandler(this));
        _loop = Scheduler.Start(RunAsync);
        _gossip?.Start();
        return ValueTask.CompletedTask;
    }

    public void OnOnline()
    {
        Post(new DiscoveryInput.Command(_core.GoOnline));
        _announcer?.Start();
        if (Poller is { } poller)
            StartBackgroundTask(poller.RunAsync);
    }

    /// <summary>Stops the loops and waits for their background tasks.</summary>
    public async ValueTask DisposeAsync()
    {
        Node.AddressChanged = null;
        Node.ConnectionLost = Node.PeerReturned = null;
        Node.Links.RttObserver = null;
        Local.Changed = null;
        if (_announcer is not null)
            await _announcer.DisposeAsync().ConfigureAwait(false);
        if (_gossip is not null)
            await _gossip.DisposeAsync().ConfigureAwait(false);
        _mailbox.Complete();
        await _loop.ConfigureAwait(false);
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        await _alarm.DisposeAsync().ConfigureAwait(false);
        Hub.Complete(Node.Failure);
    }

    /// <summary>Runs a function on the loop, and returns its result after its effects have been applied.</summary>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public async ValueTask<T> InvokeAsync<T>(Func<DiscoveryTime, T> body, CancellationToken cancellationToken = default)
    {
        var request = new DiscoveryInput.Request<T>(body, Scheduler);
        if (!await _mailbox.PostAsync(request, cancellationToken).ConfigureAwait(false))
            throw new NetworkClosedException();
        return await request.Completion.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Queues an action for the loop, waiting only for mailbox capacity. Does nothing if the loop has exited.</summary>
    public async ValueTask PostAsync(Action<DiscoveryTime> body) =>
        await _mailbox.PostAsync(new DiscoveryInput.Command(body)).ConfigureAwait(false);

    /// <summary>Records an RTT sample, or drops it if the mailbox is full.</summary>
    public void RecordRttSample(PeerId peer, TimeSpan rtt) =>
        _mailbox.TryPost(new DiscoveryInput.Command(now => _core.RecordRttSample(peer, rtt, now)));

    /// <summary>Submits verified entries to the catalog, which accepts or rejects each entry.</summary>
    public ValueTask<UpsertResult[]> OfferAsync(
        IReadOnlyList<SignedPeerEntry> entries, EntrySource source, CancellationToken cancellationToken = default) =>
        InvokeAsync(now => _core.Offer(entries, source, now), cancellationToken);

    /// <summary>Offers the entry from a ping that has measured how far its author's clock is behind. If the queue is full, a later ping repeats it.</summary>
    public void OnClockLagMeasured(SignedPeerEntry entry, long lagMs) =>
        _mailbox.TryPost(new DiscoveryInput.Command(now => _core.Offer([entry], EntrySource.FromClockCheck(lagMs), now)));

    /// <summary>Inserts an entry that the local application has supplied for a peer, and that therefore lacks the peer's signature.</summary>
    public ValueTask<bool> InsertUnsignedAsync(PeerEntry entry, CancellationToken cancellationToken) =>
        InvokeAsync(now => _core.InsertUnsigned(entry, now), cancellationToken);

    public ValueTask<bool> RemoveUnsignedAsync(PeerId id, CancellationToken cancellationToken) =>
        InvokeAsync(now => _core.RemoveUnsigned(id, now), cancellationToken);

    public ValueTask<bool> ClearUnsignedAsync(CancellationToken cancellationToken) => InvokeAsync(_core.ClearUnsigned, cancellationToken);

    /// <summary>Applies a peer's leave notification. The caller must have verified the signature.</summary>
    public ValueTask<DepartureDecision> ApplyDepartureAsync(Departure departure, CancellationToken cancellationToken = default) =>
        InvokeAsync(now => _core.ApplyDeparture(departure, now), cancellationToken);

    /// <summary>Removes a peer from an observer's catalog, after polling has shown that the peer left the network.</summary>
    public ValueTask OnDepartureDetectedAsync(SignedPeerEntry entry) => PostAsync(now => _core.ApplyDeparture(entry.Id, entry.Version, now.WallMs, now));

    /// <summary>
    /// Reports a candidate peer whose address was just added to the address book. The report is dropped if the mailbox is full, which is
    /// safe because the sources repeat their reports.
    /// </summary>
    public void OnPeerHint(PeerId peer)
    {
        FirstRound.OnPeerFound(peer);
        _mailbox.TryPost(new DiscoveryInput.Command(now => _core.OnPeerHint(peer, now)));
    }

    /// <summary>
    /// Updates the metrics for entries that a catalog sync rejected before they reached the core, and logs the invalid entries.
    /// </summary>
    public void RecordRejectedEntries(
        PeerId sender, IReadOnlyList<(PeerId Id, UpsertResult Result)> rejections, IReadOnlyList<EntryFault> verificationFaults)
    {
        // Before signature verification, an entry can be invalid only because of its size.
        var faults = verificationFaults.Concat(rejections.Where(static r => r.Result == UpsertResult.Invalid).Select(static _ => EntryFault.TooLarge));
        foreach (var (fault, count) in faults.CountBy(static f => f).OrderBy(static f => f.Key))
        {
            if (_logLimiter.ShouldLog($"invalid entries: {fault}", out var suppressed))
                DiscoveryLog.InvalidEntries(Logger, count, sender, DescribeFault(fault), suppressed);
        }
        for (var i = 0; i < verificationFaults.Count; i++)
            _metrics.RecordUpsertResult(UpsertResult.Invalid);
        foreach (var (_, result) in rejections)
            _metrics.RecordUpsertResult(result);
    }

    /// <summary>Updates the metrics for an entry that was rejected before it reached the core.</summary>
    public void RecordRejection(UpsertResult result) => _metrics.RecordUpsertResult(result);

    /// <summary>Warns about an empty tag, which usually comes from a missing configuration value.</summary>
    public void WarnIfEmptyTag(ReadOnlySpan<Tag> tags)
    {
        if (tags.Contains(EmptyTag))
            DiscoveryLog.EmptyTag(Logger);
    }

    /// <summary>Starts a background task, which the driver awaits on disposal.</summary>
    public void StartBackgroundTask(Func<Task> work) => _tasks.Start(work);

    private static string DescribeFault(EntryFault fault) => fault switch
    {
        EntryFault.TooLarge =>
            $"are larger than {ParsedPeerEntry.MaxLength} bytes, because their nodes have too many tags, streams and groups",
        EntryFault.Signature => "have an invalid signature",
        EntryFault.UnreadableVersion => "have a version that this release cannot read",
        _ => "are not canonically encoded",
    };

    /// <summary>
    /// Posts an input without blocking. If the mailbox is full, a background task waits for capacity, so the input is not lost.
    /// </summary>
    private void Post(DiscoveryInput input)
    {
        if (!_mailbox.TryPost(input))
            _tasks.Start(async () => await _mailbox.PostAsync(input).ConfigureAwait(false));
    }

    private async Task RunAsync()
    {
        DiscoveryInput? currentInput = null;
        try
        {
            while (await _mailbox.WaitToReadAsync().ConfigureAwait(false))
            {
                // The batch is bounded, so that a busy mailbox cannot starve the timers.
                for (var i = 0; i < MaxInputsPerIteration && _mailbox.TryRead(out currentInput); i++)
                {
                    var now = Now;
                    _core.DetectClockJump(now);
                    currentInput.Apply(now);
                    ApplyEffects(now);
                    currentInput.Complete();
                }
                var timeAfterBatch = Now;
                _core.HandleTimeout(timeAfterBatch);
                ApplyEffects(timeAfterBatch);
                FlushLocalChangesIfDue(timeAfterBatch);
                SetAlarm(timeAfterBatch);
            }
        }
        catch (Exception e)
        {
            // After any exception the state may be inconsistent, so the whole node stops.
            _mailbox.Complete();
            Node.Fail("discovery", e);
        }
        finally
        {
            currentInput?.Abort(); // has no effect on an input that was completed
            while (_mailbox.TryRead(out var remainingInput))
                remainingInput.Abort();
            FailSyncWaiters();
        }
    }

    private void SetAlarm(DiscoveryTime now)
    {
        var nextTimeout = _core.GetNextTimeout(now);
        if (_signingDeadline - now.Monotonic is { } timeUntilSigning && (nextTimeout is null || timeUntilSigning <= nextTimeout))
            nextTimeout = TimeMath.Max(timeUntilSigning, TimeSpan.Zero);
        if (nextTimeout is { } delay)
            _alarm.Set(now.Monotonic + delay, now.Monotonic);
    }
}
