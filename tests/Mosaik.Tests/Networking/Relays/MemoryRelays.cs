using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>In-memory relays in virtual time. Each has a fixed latency and can be stopped and restarted.</summary>
internal sealed class MemoryRelays(SimulationScheduler scheduler) : IRelayNetwork
{
    private const int MaxWaiting = 256;

    private readonly Dictionary<string, Relay> _relays = [];

    private SimulationScheduler Scheduler => scheduler;

    /// <summary>How long a connection takes to close.</summary>
    public TimeSpan CloseDelay { get; set; }

    /// <summary>The STUN port that relays advertise, or null for none.</summary>
    public int? AddressPort { get; init; }

    /// <summary>Ids that were ever connected to a relay.</summary>
    public IEnumerable<PeerId> ClientsOf(string url) => _relays[url].Clients;

    /// <summary>Datagrams a relay has forwarded.</summary>
    public long ForwardedBy(string url) => _relays[url].Forwarded;

    /// <summary>The number of open connections to a relay.</summary>
    public int OpenTo(string url) => _relays[url].Connections.Count;

    /// <summary>The number of network-change notifications that a relay's connections received.</summary>
    public int NetworkChangesOf(string url) => _relays[url].NetworkChanges;

    /// <summary>Starts or restarts a relay.</summary>
    public void Start(string url, double milliseconds = 5)
    {
        if (!_relays.TryGetValue(url, out var relay))
            _relays[url] = relay = new Relay();
        relay.Latency = TimeSpan.FromMilliseconds(milliseconds);
        (relay.IsUp, relay.IsRefusing) = (true, false);
        foreach (var connection in relay.Connections)
            connection.Begin();
    }

    /// <summary>Makes a relay close and refuse all connections, although it answers probes.</summary>
    public void Refuse(string url)
    {
        Stop(url);
        (_relays[url].IsUp, _relays[url].IsRefusing) = (true, true);
    }

    /// <summary>Crashes a relay. Datagrams in flight are lost.</summary>
    public void Stop(string url)
    {
        _relays[url].IsUp = false;
        foreach (var connection in _relays[url].Connections.ToArray())
            connection.Break();
    }

    public IRelayConnection Connect(string url, SecretKey identity, IRelayListener listener)
    {
        if (!_relays.TryGetValue(url, out var relay))
            _relays[url] = relay = new Relay(); // a relay that is down
        var connection = new Connection(this, relay, identity.PeerId, listener);
        relay.Connections.Add(connection);
        connection.Begin();
        return connection;
    }

    public async ValueTask<RelayPingResult> PingAsync(string url, CancellationToken cancellationToken)
    {
        var relay = _relays.GetValueOrDefault(url);
        await new Signal(scheduler, scheduler.TimeProvider)
            .WaitAsync(relay is { IsUp: true } ? 2 * relay.Latency : Timeout.InfiniteTimeSpan, cancellationToken);
        return new RelayPingResult { Latency = 2 * relay!.Latency, StunPort = AddressPort }; // only one that is up answers
    }

    private void After(TimeSpan delay, Action action)
    {
        ITimer? timer = null;
        timer = scheduler.TimeProvider.CreateTimer(
            _ =>
            {
                timer?.Dispose();
                action();
            },
            null, delay, Timeout.InfiniteTimeSpan);
    }

    private sealed class Relay
    {
        public bool IsUp { get; set; }

        public bool IsRefusing { get; set; }

        public TimeSpan Latency { get; set; } = TimeSpan.FromMilliseconds(5);

        public long Forwarded { get; set; }

        public int NetworkChanges { get; set; }

        public List<Connection> Connections { get; } = [];

        public HashSet<PeerId> Clients { get; } = [];
    }

    private sealed class Connection(MemoryRelays owner, Relay relay, PeerId id, IRelayListener listener) : IRelayConnection
    {
        private readonly Queue<Action> _waiting = [];
        private bool _isClosed;

        public bool IsConnected { get; private set; }

        public void Begin() => owner.After(2 * relay.Latency, () =>
        {
            if (_isClosed || IsConnected || !relay.IsUp || relay.IsRefusing)
                return;
            IsConnected = true;
            relay.Clients.Add(id);
            listener.OnStateChanged();
            while (_waiting.TryDequeue(out var send))
                send();
        });

        public void OnNetworkChanged() => relay.NetworkChanges++;

        public void Break()
        {
            if (!IsConnected)
                return;
            IsConnected = false;
            listener.OnStateChanged();
        }

        public bool TrySend(ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
        {
            var (to, bytes) = (PeerId.FromRawUnchecked(destination), datagrams.ToArray());
            if (IsConnected)
                Forward();
            else if (_waiting.Count < MaxWaiting)
                _waiting.Enqueue(Forward);
            else
                return false;
            return true;

            void Forward()
            {
                relay.Forwarded += (bytes.Length + segmentSize - 1) / segmentSize;
                owner.After(2 * relay.Latency, () => relay.Connections.FindLast(c => c.IsConnected && c.Id == to)?.Receive(id, ecn, segmentSize, bytes));
            }
        }

        public async ValueTask DisposeAsync()
        {
            _isClosed = true;
            IsConnected = false;
            relay.Connections.Remove(this);
            if (owner.CloseDelay > TimeSpan.Zero)
                await new Signal(owner.Scheduler, owner.Scheduler.TimeProvider).WaitAsync(owner.CloseDelay);
        }

        private PeerId Id => id;

        private void Receive(PeerId source, Ecn ecn, int segmentSize, byte[] bytes) =>
            listener.OnReceived(source.AsSpan(), ecn, segmentSize, bytes);
    }
}
