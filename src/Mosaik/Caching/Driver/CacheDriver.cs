using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Groups.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Streams;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Waiting;

namespace Mosaik.Caching.Driver;

/// <summary>Runs one cache on this node: connects the protocol logic (<see cref="CacheCore"/>) to a broadcast channel and a timer.</summary>
/// <remarks>
/// <para>The cache has no leader. Each node broadcasts its writes, and the last write wins. A node that has missed writes invalidates the
/// values that may be stale, and <i>refills</i> its cache by copying the entries of other nodes.</para>
/// <para>Three loops run until the cache closes: one receives messages, one sends them, and one handles timeouts. The <i>catalog</i> is the
/// node's gossiped list of peers, and shows which peers have this cache open. Such a peer becomes a <i>member</i> once cache messages flow
/// in both directions. The <i>warm-up</i> ends when a new cache has found all members and finished any refill, or times out.</para>
/// <para>Callers invoke the core directly under <c>_lock</c>, so that a write is immediately visible to reads. A cache hit takes no lock.
/// Acquire <c>_sendLock</c> before <c>_lock</c>.</para>
/// </remarks>
internal sealed partial class CacheDriver : IAsyncDisposable
{
    private readonly Lock _lock = new(), _sendLock = new();
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly WaitLog _waits;
    private readonly CacheCore _core;
    private readonly Broadcast<CacheMessage> _broadcast;
    private readonly Signal _sendSignal, _closedSignal;
    private readonly TaskSet _loops;
    private readonly LogLimiter _logLimiter;
    private readonly JoiningComponent _readiness; // reports this cache to the node's readiness check
    private readonly BroadcastPeers _peers;
    private readonly ChunkAssembler _chunkAssembler;
    private readonly int _chunkBytes;
    private readonly string _displayName;
    private bool _isSenderAwake = true;
    private volatile bool _isClosed;

    public CacheDriver(
        string name, string channelName, CacheOptions options, PostcardConverter keyConverter, ValueCodec valueCodec, FormatMismatch? formatMismatch,
        NetworkStreams streams, GroupsContext context, ILogger logger)
    {
        Name = name;
        ChannelName = channelName;
        Options = options;
        Codec = valueCodec;
        _context = context;
        _logger = logger;
        _waits = new WaitLog(context.TimeProvider, logger);
        _peers = streams.BroadcastPeers;

        var settings = options.ToSettings();
        MaxEntryBytes = settings.MaxEntryBytes;
        var writerId = context.Random.NextUInt64(); // identifies this instance as the author of its writes
        _core = new CacheCore(writerId, settings, wallClockOffset: context.TimeProvider.GetUtcNow().UtcTicks - context.ApplicationNow.Ticks);
        _core.Table.SetMemoryLimit(context.Budget.GetCacheLimit(bytes: 0), context.ApplicationNow);
        _chunkAssembler = new ChunkAssembler(_core.WriterId, MaxEntryBytes);
        _chunkBytes = settings.ChunkBytes;
        _displayName = SettingText.Visible(name);
        _sendSignal = new Signal(context.Scheduler);
        _closedSignal = new Signal(context.Scheduler, context.TimeProvider);
        _loops = new TaskSet(context.Scheduler);
        _logLimiter = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        WarmupCompletion = new Completion(context.Scheduler);
        Metrics = new CacheMetrics(context.Meter, context.NetworkId, _displayName);

        var codec = new CacheCodec(keyConverter, valueCodec, LogUndecodable, LogIncompatible);
        var broadcastOptions = new BroadcastOptions { Tickets = options.Tickets, AffectsReadiness = false }; // _readiness reports instead

        // formatMismatch lets the broadcast detect peers that have opened this cache with another serialization format.
        _broadcast = streams.JoinCacheBroadcast(channelName, codec, broadcastOptions, formatMismatch);
        _broadcast.HasDataToDeliver = HasWritten; // shutdown waits for the delivery of writes, but not of heartbeats
        SyncWithCatalog();
        ProcessOutputs();
        foreach (var loop in (Func<Task>[])[ReceiveLoopAsync, SendAsync, TickLoopAsync])
            _loops.Start(() => RunLoopThenCloseAsync(loop));
        _readiness = new JoiningComponent(context.TimeProvider, IsJoining)
        {
            Kind = "cache",
            Name = name,
            AffectsReadiness = options.AffectsReadiness,
            HasCopiedData = () => WarmupCompletion.IsCompletedSuccessfully,
        };
        context.Discovery.Driver.Readiness.Add(_readiness);
        CacheLog.Opened(logger, _displayName, WireNames.FormatForDisplay(channelName.Replace(name, _displayName, StringComparison.Ordinal)));
    }

    public string Name { get; }

    public string ChannelName { get; }

    public CacheOptions Options { get; }

    public ValueCodec Codec { get; }

    public int MaxEntryBytes { get; }

    public CacheMetrics Metrics { get; }

    public Completion WarmupCompletion { get; }

    /// <summary>Why <see cref="WarmupCompletion"/> is pending, or null if it has completed.</summary>
    public string? WaitReason => WarmupCompletion.IsCompleted ? null : _readiness.DescribeState(_context.Discovery.Driver);

    /// <summary>The number of open handles, maintained by <see cref="NetworkCollections"/> under its lock.</summary>
    public int HandleCount { get; set; }

    public int Count => _core.Table.ValueCount;

    public long Bytes => _core.Table.Bytes;

    public IReadOnlyList<PeerId> Members
    {
        get
        {
            lock (_lock)
                return _isClosed ? [] : [.. _core.Members];
        }
    }

    public async Task WaitUntilWarmAsync()
    {
        var level = _context.Discovery.Driver.Node.WaitingLogLevel;
        using var watch = WarmupCompletion.IsCompleted ? null : _waits.Watch(() => _waits.Report(level, () => WaitReason));
        await WarmupCompletion.WaitAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Sends as many pending writes as the broadcast can buffer, and closes the cache. The broadcast channel is released synchronously, so
    /// the cache can be reopened immediately.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _context.Discovery.Driver.Readiness.Remove(_readiness);
        var sendTask = Task.CompletedTask;
        lock (_sendLock)
        {
            while (sendTask.IsCompleted && HasUnsentWrites())
                TrySendNext(out sendTask);
            Close();
        }

        ReportUnconfirmedWrites(); // the writes that completed without a peer's acknowledgement
        await _broadcast.DisposeAsync().ConfigureAwait(false);
        await sendTask.ConfigureAwait(false);
        await _loops.WhenEmptyAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Whether this node is still connecting to peers or copying their entries. This can be true after the warm-up (the initial copy): a
    /// node that finished its warm-up while it was isolated must still copy the entries of peers that it discovers later.
    /// </summary>
    private bool IsJoining()
    {
        var catalogPeers = GetCatalogPeers();
        catalogPeers.Remove(_context.LocalId);
        lock (_lock)
            return _core.IsRefilling || !catalogPeers.IsSubsetOf(_core.Members);
    }

    private HashSet<PeerId> GetCatalogPeers() => _context.Discovery.Catalog.PeersOf(_broadcast.StreamId).Select(static p => p.Id).ToHashSet();

    private bool HasWritten()
    {
        lock (_lock)
            return _core.HasWritten;
    }

    private bool HasUnsentWrites()
    {
        lock (_lock)
            return !_isClosed && _core.HasUnsentWrites;
    }

    private async Task RunLoopThenCloseAsync(Func<Task> loop)
    {
        try
        {
            await loop().ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            // The local node has failed. The node reports that failure, so the cache does not log it again.
        }
        catch (Exception e)
        {
            CacheLog.Failed(_logger, e, _displayName);
        }
        finally
        {
            Close();
        }
    }

    private async Task ReceiveLoopAsync()
    {
        await foreach (var message in _broadcast.WithCancellation(CancellationToken.None).ConfigureAwait(false))
        {
            // Each item is a cache message (Datum) or a gap: a notice that messages from that peer may have been lost. A gap does not
            // invalidate entries, because the core detects actual losses from the write sequence numbers.
            if (message.IsGap)
                _chunkAssembler.Discard(message.From);
            else
                Assemble(message.From, message.Datum);
            lock (_lock)
            {
                if (message.IsGap)
                    Disconnect(message.From);
                else
                    _core.Receive(message.From, message.Datum, _context.ApplicationNow);
                if (!_core.HasFoundAllMembers)
                    SyncWithCatalog();
                ProcessOutputs();
            }
        }
    }

    /// <summary>
    /// Collects the chunks of a large value. The complete value is validated outside the lock, like the values that
    /// <see cref="CacheCodec"/> decodes.
    /// </summary>
    private void Assemble(PeerId from, CacheMessage message)
    {
        if (_chunkAssembler.Add(from, message) is not { } record)
            return;
        if (Codec.CanDecode(record.Value))
            message.AssembledRecord = record;
        else
            LogUndecodable();
    }

    /// <summary>The send loop. It sleeps while the core has no message to send.</summary>
    private async Task SendAsync()
    {
        while (!_isClosed)
        {
            Task sendTask;
            bool hasSent;
            lock (_sendLock)
                hasSent = TrySendNext(out sendTask);
            await sendTask.ConfigureAwait(false);
            if (!hasSent)
                await _sendSignal.WaitAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Starts sending the next message, or returns false if there is none. The caller must hold the send lock, which keeps messages in
    /// order.
    /// </summary>
    private bool TrySendNext(out Task sendTask)
    {
        CacheMessage? message;
        lock (_lock)
        {
            message = _isClosed ? null : _core.BuildNextMessage(_context.ApplicationNow);
            CompleteWrites();
            _isSenderAwake = message is not null;
        }

        sendTask = message is null ? Task.CompletedTask : SendAsync(message);
        return message is not null;
    }

    private async Task SendAsync(CacheMessage message)
    {
        try
        {
            await (message.RecipientPeer is { } peer ? _broadcast.SendToAsync(peer, message) : _broadcast.SendAsync(message)).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            Close();
        }
        catch (DatumTooLargeException e)
        {
            if (_logLimiter.ShouldLog(nameof(CacheLog.TooLarge), out var suppressedCount))
                CacheLog.TooLarge(_logger, e, _displayName, suppressedCount);
        }
    }

    private async Task TickLoopAsync()
    {
        long bytesChargedToBudget = 0; // this cache's current share of the node's memory budget
        while (!await _closedSignal.WaitAsync(CacheSettings.TickInterval).ConfigureAwait(false))
        {
            CheckQuietMembers();
            int invalidatedCount, memberCount;
            lock (_lock)
            {
                SyncWithCatalog();
                _core.Table.SetMemoryLimit(_context.Budget.GetCacheLimit(bytesChargedToBudget), _context.ApplicationNow);
                _context.Budget.Caches.Set(ref bytesChargedToBudget, Bytes);
                invalidatedCount = _core.OnTick(_context.ApplicationNow);
                memberCount = _core.Members.Count();
                ProcessOutputs();
            }

            ReportUnconfirmedWrites();
            Metrics.RecordStatistics(Count, Bytes, memberCount, _core.Table.EvictionCount, invalidatedCount);
            if (invalidatedCount > 0 && _logLimiter.ShouldLog(nameof(CacheLog.Invalidating), out var suppressedCount))
                CacheLog.Invalidating(_logger, _displayName, invalidatedCount, Options.InvalidationSpread, suppressedCount);
        }

        _context.Budget.Caches.Set(ref bytesChargedToBudget, 0);
    }

    /// <summary>Uses the discovery catalog to notify the core when members have left, and when all listed peers have connected.</summary>
    private void SyncWithCatalog()
    {
        var catalogPeers = GetCatalogPeers();
        _core.Disconnect(member => !catalogPeers.Contains(member), hasLeft: true, _context.ApplicationNow);
        catalogPeers.Remove(_context.LocalId);
        if (_core.HasFoundAllMembers || !catalogPeers.IsSubsetOf(_core.Members))
            return;

        // All listed peers are connected, but the catalog may be incomplete. If it lists a peer with this cache, that peer has already
        // reported all other members. Otherwise, more peers may appear until the node's initial catalog sync ends.
        var initialSync = _context.Discovery.Driver.InitialSync;
        var isSearchingForFirstPeer = initialSync is { IsPeerSearchEnabled: true, TimeSinceFirstSync: null };
        var remainingSyncTime = catalogPeers.Count > 0 ? TimeSpan.Zero : initialSync.GetRemainingTime();
        if (remainingSyncTime is null)
            return; // no configured seed node has responded yet
        var hasFoundAllMembers = remainingSyncTime == TimeSpan.Zero;

        // Let calls stop waiting for peers, unless a search (DNS, mDNS or DHT) may still find this node's first peer.
        if (hasFoundAllMembers || !isSearchingForFirstPeer)
            _core.OnKnownPeersConnected(hasFoundAllMembers, _context.ApplicationNow);
    }

    /// <summary>
    /// Stops waiting for members that have exited. Silent members get the application's response timeout, which does not run while a large
    /// message is in transit. The core cannot tell, because it sees only complete messages.
    /// </summary>
    private void CheckQuietMembers()
    {
        PeerId[] quietMembers;
        lock (_lock)
            quietMembers = [.. _core.QuietMembers];
        foreach (var peer in quietMembers)
        {
            var (state, isTransferring) = _peers.Check(peer);
            lock (_lock)
            {
                if (state == PeerState.Exited)
                    Disconnect(peer);
                else if (isTransferring)
                    _core.OnTransferring(peer);
            }
        }
    }

    private void Disconnect(PeerId peer) => _core.Disconnect(member => member == peer, hasLeft: false, _context.ApplicationNow);

    private void Close()
    {
        lock (_lock)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            FailCalls();
        }

        _sendSignal.Set();
        _closedSignal.Set();
    }

    private void LogUndecodable()
    {
        if (_logLimiter.ShouldLog(nameof(CacheLog.Undecodable), out var suppressedCount))
            CacheLog.Undecodable(_logger, _displayName, suppressedCount);
    }

    private void LogIncompatible(string conflict)
    {
        if (_logLimiter.ShouldLog(nameof(CacheLog.Incompatible), out _))
            CacheLog.Incompatible(_logger, _displayName, conflict);
    }

    private CollectionClosedException CreateClosedException() => new(StoreId.From(Name));
}
