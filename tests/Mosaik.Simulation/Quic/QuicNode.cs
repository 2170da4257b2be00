using System.Net;
using Mosaik.Quic.Congestion;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tests.Congestion;
using Mosaik.Quic.Wire;
using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>
/// One endpoint core with its clock, address and timer. Datagrams that arrive at the same instant form one batch. After each batch and each
/// application operation, the node runs a turn: timers, output, then events.
/// </summary>
internal sealed class QuicNode
{
    /// <summary>The protocol all nodes speak.</summary>
    public const string Alpn = "/simulation/1";

    private const int AmplificationFactor = 3;
    private const uint OtherVersion = 0x1a2a3a4a;
    private const int RelayPort = 3340;

    private readonly QuicWorld _world;
    private readonly NodePlan _plan;
    private readonly EndpointSettings _settings;
    private readonly List<Datagram> _inbox = [];
    private readonly byte[] _buffer = new byte[65_536];
    private readonly Dictionary<IPEndPoint, Account> _accounts = [];
    private TimeSpan? _wakeAt;
    private ConnectionOracle? _newestOracle;
    private IPEndPoint? _source;   // of the datagram being handled
    private int _addressNumber;

    public QuicNode(QuicWorld world, int index, NodePlan plan, SimulationRandom keys)
    {
        _world = world;
        _plan = plan;
        Index = index;
        var seed = new byte[32];
        keys.Fill(seed);
        Identity = Ed25519SigningKey.FromSeed(seed);
        Address = new IPEndPoint(IPAddress.Parse($"10.0.0.{index + 1}"), 4000);
        SecondAddress = new IPEndPoint(IPAddress.Parse($"10.0.1.{index + 1}"), 4000);
        RelayAddress = new IPEndPoint(IPAddress.Parse($"10.9.0.{index + 1}"), RelayPort);
        _settings = CreateSettings(seed);
        Core = new QuicEndpointCore(_settings);
    }

    public static IPEndPoint UnreachableAddress { get; } = IPEndPoint.Parse("10.99.0.1:9");

    public int Index { get; }

    public NodePlan Plan => _plan;

    public Ed25519SigningKey Identity { get; }

    public QuicEndpointCore Core { get; private set; }

    /// <summary>The address others see.</summary>
    public IPEndPoint Address { get; private set; }

    /// <summary>The host's second address. Some clients dial it, and duplicated Initial packets come from it.</summary>
    public IPEndPoint SecondAddress { get; }

    /// <summary>The node's address at the relay, which never changes.</summary>
    public IPEndPoint RelayAddress { get; }

    public BlockPool Buffers => _settings.Connection.Buffers;

    /// <summary>How often the node was restarted.</summary>
    public int Restarts { get; private set; }

    /// <summary>The time on the node's own clock.</summary>
    public TimeSpan LocalNow => ToLocal(_world.Loop.Now);

    public static bool IsRelayed(IPEndPoint address) => address.Port == RelayPort;

    /// <summary>Advertises the node's current addresses to its peers.</summary>
    public void AdvertiseAddresses()
    {
        if (_world.Relay is not { } relay)
            return;
        foreach (var connection in Core.Connections)
            (connection.Listener as QuicEnd)?.Oracle.AllowProbe();
        Core.SetLocalAddresses(LocalNow, relay.AdvertisesExtraAddresses[Index] ? [UnreachableAddress, Address, SecondAddress] : [Address]);
        ScheduleTurn();
    }

    /// <summary>Starts a connection to a node.</summary>
    public QuicConnectionCore? Connect(QuicNode server, IPEndPoint address, out ConnectionOracle? oracle)
    {
        _newestOracle = null;
        var core = Core.Connect(LocalNow, new PathAddress(address), server.Identity.PublicKey,
            _plan.OmitServerName ? null : "node.invalid", [Alpn]);
        oracle = _newestOracle;
        AccountOf(address).IsValidated = true;   // we chose the address ourselves
        return core;
    }

    /// <summary>Queues a datagram for the batch of the current instant.</summary>
    public void Receive(Datagram datagram)
    {
        _inbox.Add(datagram);
        WakeAt(_world.Loop.Now);
    }

    /// <summary>Schedules a turn for the current instant.</summary>
    public void ScheduleTurn() => WakeAt(_world.Loop.Now);

    /// <summary>Changes the port (NAT rebinding) or the whole address (a move to another network).</summary>
    public void ChangeAddress(bool isOtherNetwork)
    {
        _world.Network.Detach(Address);
        _addressNumber++;
        Address = new IPEndPoint(
            isOtherNetwork ? IPAddress.Parse($"10.1.{_addressNumber}.{Index + 1}") : Address.Address, Address.Port + _addressNumber);
        _world.Network.Attach(Address, this);
        if (_world.Relay is not null)
            _world.Loop.Schedule(isOtherNetwork ? _world.Loop.Now : new[] { _world.Loop.Now + TimeSpan.FromSeconds(1), _world.FaultsEnd }.Min(), AdvertiseAddresses);
        if (!isOtherNetwork)
            return;   // a node is not notified of a NAT rebinding
        foreach (var connection in Core.Connections.ToArray())
        {
            (connection.Listener as QuicEnd)?.Oracle.AllowProbe();
            connection.OnNetworkChanged(LocalNow);
        }
        ScheduleTurn();
    }

    /// <summary>Simulates a crash and a restart with the same identity but no connection state.</summary>
    public void Restart()
    {
        Restarts++;
        foreach (var connection in Core.Connections.ToArray())
        {
            (connection.Listener as QuicEnd)?.OnCrash();
            connection.Dispose();
        }
        _inbox.Clear();
        Core = new QuicEndpointCore(_settings);
        AdvertiseAddresses();
    }

    /// <summary>The peer proved that it receives at the address (RFC 9000 §8.1, §8.2).</summary>
    public void OnValidated(IPEndPoint? chosen)
    {
        if (_source is not null)
            AccountOf(_source).IsValidated = true;
        if (chosen is not null)
            AccountOf(chosen).IsValidated = true;
    }

    /// <summary>Records an address that the peer advertised. Small path challenges may be sent to it.</summary>
    public void OnAdvertised(IPEndPoint address) => AccountOf(address).IsAdvertised = true;

    private EndpointSettings CreateSettings(byte[] seed)
    {
        var random = _world.Loop.Random.Stream($"node/{Index}");
        // Every node can do AES-128, so that any two have a suite in common.
        CipherSuite[] suites = _plan.Suite switch
        {
            0 => [CipherSuite.Aes128GcmSha256],
            1 => [CipherSuite.ChaCha20Poly1305Sha256, CipherSuite.Aes128GcmSha256],
            _ => [CipherSuite.Aes256GcmSha384, CipherSuite.Aes128GcmSha256, CipherSuite.ChaCha20Poly1305Sha256],
        };
        // A client sends a key share only for its first group, so a server that supports only the other group responds with a
        // HelloRetryRequest.
        NamedGroup[] groups = _plan.ForceHelloRetryRequest ? [NamedGroup.P256] : [NamedGroup.X25519, NamedGroup.P256];
        return new EndpointSettings
        {
            StatelessResetKey = seed,
            AcceptedAlpn = [Alpn],
            HandshakePressureThreshold = _plan.ForceRetry ? 0 : 256,
            ReceiveBudget = _plan.ReceiveBudget,
            Connection = new ConnectionSettings
            {
                Identity = Identity,
                Random = random,
                CipherSuites = suites,
                Groups = groups,
                IdleTimeout = _plan.IdleTimeout,
                IsRelayed = _world.Relay is null ? null : IsRelayed,
                ConnectionReceiveWindow = _plan.ConnectionWindow,
                StreamReceiveWindow = _plan.StreamWindow,
                StreamSendBuffer = _plan.StreamSendBuffer,
                MaxBidirectionalStreams = _plan.MaxStreams,
                MaxUnidirectionalStreams = _plan.MaxStreams,
                MaxStreamReceiveWindow = _plan.StreamWindow * _plan.WindowGrowth,
                MaxConnectionReceiveWindow = _plan.LargestConnectionWindow,
                CongestionControllerFactory = size => _plan.UseBbr ? new Bbr(size) : _plan.UseCubic ? new Cubic(size) : new NewReno(size),
                SkipPacketNumbers = _plan.SkipPacketNumbers,
                InitialVersion = _plan.SpeaksOtherVersion ? OtherVersion : PacketHeader.Version1,
                Buffers = new BlockPool { PoisonOnReturn = true },
                TraceFactory = isClient => _newestOracle = new ConnectionOracle(_world, this, isClient),
                TestOptions = new ConnectionTestOptions
                {
                    KeyUpdateAfterPackets = _plan.KeyUpdateAfterPackets,
                    MaxInitialFrameBytes = _plan.MaxInitialFrameBytes,
                    MtuProbeSizes = _plan.MtuProbes,
                    RewriteTransportParameters = _plan.ShuffleTransportParameters
                        ? parameters => ShuffleParameters(parameters, random) : null,
                },
            },
        };
    }

    /// <summary>Random order and a grease parameter, as iroh sends them.</summary>
    private static byte[] ShuffleParameters(byte[] encoded, SimulationRandom random)
    {
        var parameters = new List<byte[]>();
        for (var position = 0; position < encoded.Length;)
        {
            var start = position;
            TransportParameterCodec.TrySkip(encoded, ref position, out _);
            parameters.Add(encoded[start..position]);
        }
        var grease = new byte[8 + 1 + 5];
        VarInt.WriteFixed(grease, (31 * (1000 + random.NextBelow(1_000_000UL))) + 27, 8);
        grease[8] = 5;
        parameters.Add(grease);
        for (var i = parameters.Count - 1; i > 0; i--)
        {
            var other = random.NextBelow(i + 1);
            (parameters[i], parameters[other]) = (parameters[other], parameters[i]);
        }
        return [.. parameters.SelectMany(static bytes => bytes)];
    }

    private void WakeAt(TimeSpan at)
    {
        if (_wakeAt <= at)
            return;
        _wakeAt = at;
        _world.Loop.Schedule(at, () =>
        {
            if (_wakeAt != at)
                return;   // an earlier wake-up took its place
            _wakeAt = null;
            Turn();
        });
    }

    private void Turn()
    {
        foreach (var datagram in _inbox)
            Handle(datagram);
        _inbox.Clear();
        Core.HandleTimeouts(LocalNow);
        var again = true;
        while (again)
        {
            again = false;
            while (Core.PollTransmit(LocalNow, _buffer, out var transmit))
                Emit(transmit);
            while (Core.TryPollEvent(out var connection, out var e))
            {
                again = true;
                _world.OnEvent(this, connection, e);
            }
        }
        if (_world.Relay is not null)
        {
            foreach (var connection in Core.Connections)
                (connection.Listener as QuicEnd)?.CheckActivePath();
        }
        if (Core.NextTimeout is { } deadline)
            WakeAt(ToGlobal(deadline));
    }

    private void Handle(Datagram datagram)
    {
        var account = AccountOf(datagram.From);
        account.Received += datagram.Bytes.Length;
        var packets = CountPackets(datagram.Bytes, out var hasToken);
        if (hasToken && !datagram.IsFlipped)
            account.IsValidated = true;   // a token we made for this address, maybe in an earlier connection
        var client = datagram.IsFlipped ? 0 : SourceIdOf(datagram.Bytes);
        _source = datagram.From;
        _newestOracle = null;
        _world.PacketsOpened = 0;
        _world.IsCorrupted = datagram.IsFlipped;
        var outcome = Core.HandleDatagram(
            LocalNow, new PathAddress(datagram.From, datagram.To.Address), datagram.Ecn, datagram.Bytes,
            out var connection);
        _source = null;
        if (datagram.IsFlipped && _world.PacketsOpened >= Math.Max(packets, 1))
            throw new InvariantViolationException("packets are authentic", $"n{Index} opened every packet of a datagram with a flipped bit");
        (connection?.Listener as QuicEnd)?.Oracle.CheckProbeTimer();
        if (outcome == DatagramOutcome.Accepted && connection is not null && _newestOracle is not null)
            _world.OnAccepted(this, connection, _newestOracle, client);
    }

    private void Emit(in Transmit transmit)
    {
        var account = AccountOf(transmit.Path.Remote);
        for (var at = 0; at < transmit.Length; at += transmit.SegmentSize)
        {
            var length = Math.Min(transmit.SegmentSize, transmit.Length - at);
            account.Sent += account.IsAdvertised && length == PathAddressManager.MinUsefulDatagramSize ? 0 : length;
            if (!account.IsValidated && account.Sent > AmplificationFactor * account.Received)
            {
                throw new InvariantViolationException("no amplification", $"n{Index} sent {account.Sent} bytes to {transmit.Path.Remote}, "
                    + $"which is not validated and sent {account.Received}");
            }
            // A reply must come from the address at which the request arrived.
            var from = IsRelayed(transmit.Path.Remote) ? RelayAddress
                : transmit.Path.Local is { } local && local.Equals(SecondAddress.Address) ? SecondAddress : Address;
            _world.Network.Send(this, from, transmit.Path.Remote, transmit.Ecn, _buffer.AsSpan(at, length));
        }
    }

    private static int CountPackets(ReadOnlySpan<byte> datagram, out bool hasToken)
    {
        hasToken = false;
        var count = 0;
        for (var offset = 0; offset < datagram.Length && PacketHeader.TryParse(datagram, offset, out var header); count++)
        {
            hasToken |= header.Type == PacketType.Initial && header.TokenRange.Length > 0;
            offset = header.End;
        }
        return count;
    }

    private static ulong SourceIdOf(ReadOnlySpan<byte> datagram) =>
        PacketHeader.TryParse(datagram, 0, out var header) ? header.SourceConnectionId.AsUInt64 : 0;

    private Account AccountOf(IPEndPoint address)
    {
        if (!_accounts.TryGetValue(address, out var account))
            _accounts.Add(address, account = new Account());
        return account;
    }

    private TimeSpan ToLocal(TimeSpan global) => _plan.ClockOffset + global + TimeSpan.FromTicks(global.Ticks * _plan.ClockPpm / 1_000_000);

    /// <summary>Returns the earliest simulation time at which the node's clock shows at least <paramref name="local"/>.</summary>
    private TimeSpan ToGlobal(TimeSpan local)
    {
        var sinceStart = local - _plan.ClockOffset;
        var global = new TimeSpan((long)((Int128)sinceStart.Ticks * 1_000_000 / (1_000_000 + _plan.ClockPpm)));
        while (ToLocal(global) < local)
            global += TimeSpan.FromTicks(1);
        return global;
    }

    /// <summary>The traffic exchanged with one address, for checking the anti-amplification limit.</summary>
    private sealed class Account
    {
        public long Received { get; set; }

        public long Sent { get; set; }

        public bool IsValidated { get; set; }

        public bool IsAdvertised { get; set; }
    }
}
