using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>
/// Runs the <see cref="GossipCore"/> state machine on a single event loop. The loop feeds inputs and timers to the core, and performs the
/// network I/O that the core requests.
/// </summary>
/// <remarks>
/// <para>The loop never waits for a peer. Outgoing messages go into bounded queues. Connection attempts (dials) and streams run in
/// background tasks, which post their results to the <see cref="GossipInbox"/>. Each iteration handles a bounded number of accepted
/// connections, commands, dial results, received messages and timers, in that order, so that no input source starves the others.</para>
/// <para>The limits are four connections per peer, 64 queued messages per connection, and 16 running plus 256 queued dials. An idle
/// connection is closed after 10 s if no topic needs the peer. It is closed after 120 s if a newer connection has replaced it or the peer
/// never became a neighbor.</para>
/// <para>The driver also accepts inbound gossip connections.</para>
/// </remarks>
internal sealed partial class GossipDriver : IGossip, IProtocolHandler
{
    private const int MaxItemsPerIteration = 64;

    private readonly GossipContext _context;
    private readonly GossipCore _core;
    private readonly GossipInbox _inbox;
    private readonly GossipTimers _timers = new();
    private readonly LogLimiter _logLimiter;
    private readonly TaskSet _tasks;
    private readonly long _startTimestamp;
    private EndpointAddress? _changedAddress;
    private int _mustCheckUnusedTopics;
    private volatile bool _isStopping;
    private Task _loop = Task.CompletedTask;

    public GossipDriver(GossipContext context)
    {
        _context = context;
        _inbox = new GossipInbox(context.Options, context.Scheduler);
        _logLimiter = new LogLimiter(context.TimeProvider);
        _tasks = new TaskSet(context.Scheduler);
        _startTimestamp = context.TimeProvider.GetTimestamp();
        var emulatesRust = context.Options.EmulatesRust; // only in simulations
        var rtts = emulatesRust ? RttProvider.None : new RttProvider(peer => _peers.GetValueOrDefault(peer)?.SendingConnection?.Transport.Rtt);
        _core = new GossipCore(context.LocalId, EncodeAddress(context.Address), context.Options, context.Random, emulatesRust) { RttProvider = rtts };
    }

    public GossipOptions Options => _context.Options;

    private TimeSpan Now => _context.TimeProvider.GetElapsedTime(_startTimestamp);

    public void Start() => _loop = _context.Scheduler.Start(RunAsync);

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        var connection = inbound.Connection;
        var isPosted = await _inbox
            .PostAsync(Lane.Lifecycle, () => OnEstablished(connection, isOutbound: false), CancellationToken.None).ConfigureAwait(false);
        if (!isPosted)
            connection.Abort(CloseCode.None, "");
    }

    public void OnAddressChanged(EndpointAddress address)
    {
        Volatile.Write(ref _changedAddress, address);
        _inbox.Wake();
    }

    /// <summary>Makes the loop check for unused topics after a topic handle or its event stream was disposed.</summary>
    public void OnHandleDisposed()
    {
        Volatile.Write(ref _mustCheckUnusedTopics, 1);
        _inbox.Wake();
    }

    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        _inbox.Complete();
        await _loop.ConfigureAwait(false);
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    private async Task RunAsync()
    {
        var alarm = new Alarm(_context.TimeProvider, _inbox.Wake);
        try
        {
            while (!_isStopping)
            {
                if (RunIteration())
                    continue;
                if (_timers.NextDueAt is { } nextDueAt)
                    alarm.Set(nextDueAt, Now);
                await _inbox.WaitAsync().ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            // After any exception the state may be inconsistent, so the whole node stops.
            _context.OnFailed("gossip", e);
        }
        finally
        {
            await alarm.DisposeAsync().ConfigureAwait(false);
            _inbox.Complete();
            ShutDown();
        }
    }

    /// <summary>Handles a bounded batch from each lane (a queue of the inbox) and the timers. Returns false if there was no work.</summary>
    private bool RunIteration()
    {
        var didWork = ProcessLane(Lane.Lifecycle) | ProcessLane(Lane.Commands); // accepted connections, then API calls
        if (Interlocked.Exchange(ref _changedAddress, null) is { } address)
        {
            didWork = true;
            var data = EncodeAddress(address);
            RunCoreStep((core, _) => core.UpdatePeerData(data));
        }

        didWork |= ProcessLane(Lane.DialResults) | ProcessReceivedMessages();
        for (var i = 0; i < MaxItemsPerIteration && _timers.TakeDue(Now) is { } timerWork; i++)
        {
            didWork = true;
            if (timerWork.Timer is { } timer)
                OnTimer(timer);
            else
                timerWork.Action!(); // not null when Timer is null
        }

        if (Interlocked.Exchange(ref _mustCheckUnusedTopics, 0) != 0)
            LeaveUnusedTopics();
        return didWork;
    }

    private bool ProcessLane(Lane lane)
    {
        var count = 0;
        while (count < MaxItemsPerIteration && !_isStopping && _inbox.TryTake(lane, out var action))
        {
            count++;
            action();
        }

        return count > 0;
    }

    private bool ProcessReceivedMessages()
    {
        var count = 0;
        while (count < MaxItemsPerIteration && !_isStopping && _inbox.TryTake(out var inbound))
        {
            count++;
            if (inbound.Message is { } message)
                OnReceived(inbound.Connection, inbound.Topic, message);
            else
                OnConnectionClosed(inbound.Connection);
        }

        return count > 0;
    }

    // Gossip passes opaque "peer data" along with each node's id. It holds the node's address, so that others can connect.
    private PeerData EncodeAddress(EndpointAddress address) =>
        PeerDataCodec.Encode(address, PeerData.GetMaxLength(_context.Options.MaxMessageSize));

    /// <summary>Closes all topics, dials and connections after the loop has exited.</summary>
    private void ShutDown()
    {
        _isLeaving = true;
        foreach (var topic in _topics.Values)
            topic.Close();
        _topics.Clear();
        foreach (var peer in _peers.Values)
            peer.Dial?.Cancel();
        CloseAll();
        _queuedDials.Clear();
        foreach (var lane in (Lane[])[Lane.Lifecycle, Lane.Commands, Lane.DialResults])
        {
            // Run the remaining items, so that their connections and calls are rejected rather than left hanging.
            while (_inbox.TryTake(lane, out var action))
                action();
        }
    }
}
