using Microsoft.Extensions.Logging;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// The base class of the two DHT discovery schemes (<see cref="DhtScheme"/>). It runs the loop that finds bootstrap peers in the Mainline
/// DHT and publishes this node's address.
/// </summary>
internal abstract class DhtSearch(LocalNode node, DiscoveryDriver discovery, DhtOptions options, ILogger logger) : ISubsystem
{
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RecontactInterval = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ContactRetention = 10 * RecontactInterval;

    private readonly Signal _wakeSignal = new(options.Scheduler, options.TimeProvider);
    private readonly CancellationTokenSource _shutdown = new();
    private readonly Dictionary<PeerId, (EndpointAddress Address, TimeSpan At)> _contactedPeers = [];
    private Task _loop = Task.CompletedTask;
    private long _lastSequence;
    private bool _isReachable = true;

    public string Name => "DHT discovery";

    protected LocalNode Node { get; } = node;

    protected DiscoveryDriver Discovery { get; } = discovery;

    protected DhtOptions Options { get; } = options;

    protected ILogger Logger { get; } = logger;

    protected CancellationToken ShutdownToken => _shutdown.Token;

    /// <summary>Whether the node has no gossip neighbor.</summary>
    protected bool IsIsolated => Discovery.IsIsolated;

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        Discovery.FirstRound.AddSearch(Name);
        return default;
    }

    public void OnOnline() => _loop = Options.Scheduler.Start(RunAsync);

    public ValueTask LeaveAsync(CancellationToken cancellationToken) => DisposeAsync(); // published records expire on their own

    public async ValueTask DisposeAsync()
    {
        _shutdown.Cancel();
        _wakeSignal.Set();
        await _loop.ConfigureAwait(false);
    }

    /// <summary>Polls and publishes until the node shuts down.</summary>
    protected abstract Task SearchAsync(DhtNode dht);

    /// <summary>
    /// Reports that the DHT has been read after this node published itself, or that this node has nothing to publish. Of two nodes that
    /// start together, at least one has then seen the other.
    /// </summary>
    protected void OnRoundFinished() => Discovery.FirstRound.OnSearchFinished(Name);

    /// <summary>Waits for the given time. Throws if the node shuts down.</summary>
    protected async ValueTask PauseAsync(TimeSpan time)
    {
        if (time > TimeSpan.Zero && !_shutdown.IsCancellationRequested)
            await _wakeSignal.WaitAsync(time).ConfigureAwait(false);
        _shutdown.Token.ThrowIfCancellationRequested();
    }

    /// <summary>Logs one warning each time the DHT becomes unreachable.</summary>
    protected void WarnIfUnreachable(DhtNode dht)
    {
        if (_isReachable && dht.KnownNodeCount == 0)
            DiscoveryLog.DhtNotReached(Logger);
        _isReachable = dht.KnownNodeCount > 0;
    }

    /// <summary>
    /// Returns the sequence number for a new version of a DHT item. The result is greater than <paramref name="storedSequence"/> and at least the
    /// current Unix time in microseconds. Returns null if <paramref name="storedSequence"/> is already the maximum value.
    /// </summary>
    protected long? GetNextSequence(long? storedSequence)
    {
        if (storedSequence == long.MaxValue)
            return null; // the item cannot be replaced until it expires from the DHT, after a few hours
        var now = (Options.TimeProvider.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
        return _lastSequence = Math.Max(Math.Max(now, _lastSequence + 1), (storedSequence ?? 0) + 1);
    }

    /// <summary>
    /// Stores the address of a peer found in the DHT, and asks discovery to contact the peer. Returns true if the peer is new or its
    /// address changed.
    /// </summary>
    /// <param name="address">The listed address.</param>
    /// <param name="isInOtherRecord">Whether the peer publishes in another record than this node, and so may be unable to find this node.</param>
    protected bool ContactPeer(EndpointAddress address, bool isInOtherRecord = false)
    {
        if (address.Id == Node.Id)
            return false;
        var now = Node.Now;
        foreach (var expiredContact in _contactedPeers.Where(c => now - c.Value.At > ContactRetention).ToArray())
            _contactedPeers.Remove(expiredContact.Key);
        Node.UpdateAddresses((book, at) => book.Add(address.Id, AddressSource.Dht, address.Addresses, at));

        // Contact the same address again only while one side may be isolated, and at most once per RecontactInterval.
        var isUnchanged = _contactedPeers.TryGetValue(address.Id, out var lastContact) && lastContact.Address.Equals(address);
        var mayBeIsolated = IsIsolated || (isInOtherRecord && !Discovery.State.SignedEntries.ContainsKey(address.Id));
        if (isUnchanged && (!mayBeIsolated || now - lastContact.At < RecontactInterval))
            return false;
        _contactedPeers[address.Id] = (address, now);
        Discovery.OnPeerHint(address.Id);
        return !isUnchanged;
    }

    private async Task RunAsync()
    {
        while (!_shutdown.IsCancellationRequested)
        {
            try
            {
                var dht = new DhtNode(Options);
                await using (dht.ConfigureAwait(false))
                    await SearchAsync(dht).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_shutdown.IsCancellationRequested)
            {
                return; // shutting down
            }
            catch (Exception e)
            {
                // The socket could not be opened or has failed. The node runs without the DHT until the next retry.
                DiscoveryLog.DhtUnavailable(Logger, e.Message);
                OnRoundFinished();
            }

            if (!_shutdown.IsCancellationRequested)
                await _wakeSignal.WaitAsync(RestartDelay).ConfigureAwait(false);
        }
    }
}
