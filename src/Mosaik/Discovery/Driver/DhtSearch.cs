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
/// Finds a first peer in the Mainline DHT, and lets itself be found there: one loop, and what its two ways of keeping records
/// have in common.
/// </summary>
internal abstract class DhtSearch : ISubsystem
{
    private static readonly TimeSpan AfterFailure = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ContactAgain = TimeSpan.FromSeconds(60);

    private readonly Signal _wake;
    private readonly CancellationTokenSource _end = new();
    private readonly Dictionary<PeerId, (EndpointAddress Address, TimeSpan At)> _contacted = [];
    private Task _loop = Task.CompletedTask;
    private long _lastSequence;
    private bool _isReached = true;

    protected DhtSearch(LocalNode node, DiscoveryDriver discovery, DhtOptions options, ILogger logger)
    {
        (Node, Discovery, Options, Logger) = (node, discovery, options, logger);
        _wake = new Signal(options.Scheduler, options.TimeProvider);
    }

    /// <inheritdoc/>
    public string Name => "DHT discovery";

    protected LocalNode Node { get; }

    protected DiscoveryDriver Discovery { get; }

    protected DhtOptions Options { get; }

    protected ILogger Logger { get; }

    /// <summary>Cancelled when the node leaves.</summary>
    protected CancellationToken End => _end.Token;

    /// <summary>Whether the node has no neighbor.</summary>
    protected bool IsAlone => Discovery.IsAlone;

    /// <inheritdoc/>
    public void OnOnline() => _loop = Options.Scheduler.Start(RunAsync);

    /// <inheritdoc/>
    public ValueTask LeaveAsync(CancellationToken cancellationToken) => DisposeAsync(); // what it has published expires by itself

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _end.Cancel();
        _wake.Set();
        await _loop.ConfigureAwait(false);
    }

    /// <summary>Searches until the node leaves.</summary>
    protected abstract Task SearchAsync(DhtNode dht);

    /// <summary>Waits for a time, or until the node leaves.</summary>
    protected async ValueTask PauseAsync(TimeSpan time)
    {
        if (time > TimeSpan.Zero && !_end.IsCancellationRequested)
            await _wake.WaitAsync(time).ConfigureAwait(false);
        _end.Token.ThrowIfCancellationRequested();
    }

    /// <summary>Says once when no node of the DHT answers.</summary>
    protected void Watch(DhtNode dht)
    {
        if (_isReached && dht.KnownNodes == 0)
            DiscoveryLog.DhtNotReached(Logger);
        _isReached = dht.KnownNodes > 0;
    }

    /// <summary>
    /// The sequence number of what follows an item: the time in microseconds, or more; null if nothing can follow it.
    /// </summary>
    protected long? NextSequence(long? old)
    {
        if (old == long.MaxValue)
            return null; // nodes forget it after some hours
        var now = (Options.TimeProvider.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
        return _lastSequence = Math.Max(Math.Max(now, _lastSequence + 1), (old ?? 0) + 1);
    }

    /// <summary>Makes a node known; true if it was not, or is elsewhere now.</summary>
    protected bool Contact(EndpointAddress address)
    {
        if (address.Id == Node.Id)
            return false;
        var now = Node.Now;
        foreach (var gone in _contacted.Where(c => now - c.Value.At > 10 * ContactAgain).ToArray())
            _contacted.Remove(gone.Key);
        Node.UpdateAddresses((book, at) => book.Add(address.Id, AddressSource.Dht, address.Addresses, at));
        var isKnown = _contacted.TryGetValue(address.Id, out var before) && before.Address.Equals(address);
        if (isKnown && (!IsAlone || now - before.At < ContactAgain))
            return false;
        _contacted[address.Id] = (address, now);
        Discovery.OnHint(address.Id);
        return !isKnown;
    }

    private async Task RunAsync()
    {
        while (!_end.IsCancellationRequested)
        {
            try
            {
                var dht = new DhtNode(Options);
                await using (dht.ConfigureAwait(false))
                    await SearchAsync(dht).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (_end.IsCancellationRequested)
            {
                return; // the node leaves
            }
            catch (Exception e)
            {
                // The system gives no socket, or has taken it away. The node does without the DHT meanwhile.
                DiscoveryLog.NoDht(Logger, e.Message);
            }

            if (!_end.IsCancellationRequested)
                await _wake.WaitAsync(AfterFailure).ConfigureAwait(false);
        }
    }
}
