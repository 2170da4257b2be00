using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

/// <summary>Simulates a relay server core and its client cores in virtual time. Messages are delivered instantly.</summary>
internal sealed class VirtualRelay(ulong seed, long maxWaitingBytes = 1 << 30, int? bytesPerSecond = null)
{
    private readonly SeededRandom _random = new(seed);

    public TimeSpan Now { get; private set; }

    /// <summary>Whether nodes can connect.</summary>
    public bool IsUp { get; set; } = true;

    /// <summary>Decides which nodes the relay admits.</summary>
    public Func<RelayId, bool> IsAllowed { get; set; } = static _ => true;

    public RelayServerCore Core { get; private set; } = new(new SeededRandom(~seed), maxWaitingBytes, bytesPerSecond);

    public List<VirtualNode> Nodes { get; } = [];

    /// <summary>Adds a node and runs its first connection attempt.</summary>
    public VirtualNode Add(byte key, bool supportsStatus = false)
    {
        var node = new VirtualNode(this, key, supportsStatus, new RelayClientCore(_random, Now));
        Nodes.Add(node);
        Run(TimeSpan.Zero);
        return node;
    }

    /// <summary>Advances time, processing messages and timeouts as they become due.</summary>
    public void Run(TimeSpan time)
    {
        var end = Now + time;
        while (true)
        {
            while (Nodes.Aggregate(false, static (moved, node) => node.Step() || moved))
            {
            }

            var next = Nodes.Select(static n => n.Core.NextTimeout).Append(Core.NextTimeout).Min();
            if (next > end)
                break;
            Now = next > Now ? next : Now + TimeSpan.FromMilliseconds(1);
            Core.HandleTimeout(Now);
            Nodes.ForEach(n => n.Core.HandleTimeout(Now));
        }

        Now = end;
    }

    /// <summary>Announces a restart and replaces the server core.</summary>
    public void Restart()
    {
        Core.AnnounceRestart();
        Run(TimeSpan.Zero);
        Core = new RelayServerCore(_random, maxWaitingBytes, bytesPerSecond);
    }

    /// <summary>Starts the server side of a handshake.</summary>
    public RelayServerHandshake Accept() => new(_random, IsAllowed);

    private sealed class SeededRandom(ulong seed) : RandomSource
    {
        private readonly Random _random = new((int)seed);

        public override void Fill(Span<byte> destination) => _random.NextBytes(destination);
    }
}

/// <summary>A node of a <see cref="VirtualRelay"/>.</summary>
internal sealed class VirtualNode : IRelayConnection
{
    private readonly VirtualRelay _relay;
    private readonly Ed25519SigningKey _key;
    private readonly bool _supportsStatus;
    private RelayServerCore? _server;

    public VirtualNode(VirtualRelay relay, byte key, bool supportsStatus, RelayClientCore core)
    {
        (_relay, _supportsStatus, Core) = (relay, supportsStatus, core);
        _key = Ed25519SigningKey.FromSeed([.. Enumerable.Repeat(key, 32)]);
    }

    public RelayClientCore Core { get; }

    public ReadOnlySpan<byte> Id => _key.PublicKey.Span;

    /// <summary>The server side of this node's connection, or null while disconnected.</summary>
    public RelayServerClient? Client { get; private set; }

    /// <summary>The times of the node's connection attempts.</summary>
    public List<TimeSpan> Attempts { get; } = [];

    /// <summary>The type and first payload byte of each received frame.</summary>
    public List<(RelayFrameType Type, int Value)> Received { get; } = [];

    /// <summary>The source id of the last datagram frame received.</summary>
    public byte[] Source { get; private set; } = [];

    /// <summary>Whether the node reads. If false, its messages stay queued at the relay.</summary>
    public bool Reads { get; set; } = true;

    /// <summary>Whether the node's messages reach the relay.</summary>
    public bool Writes { get; set; } = true;

    /// <summary>The reasons for which the relay aborted this node's connections.</summary>
    public List<string> Aborted { get; } = [];

    public bool Send(VirtualNode to, byte datagram) =>
        Core.TrySend(RelayMessage.FromDatagrams(to.Id, Ecn.NotEct, 0, [datagram]), 1, _relay.Now);

    /// <summary>Connects if an attempt is due, or transfers at most one message in each direction.</summary>
    /// <returns>Whether any work was done.</returns>
    public bool Step()
    {
        if (Client is not null && !Core.IsOpen)
            Disconnect();
        if (Core.IsAttemptDue(_relay.Now))
        {
            Connect();
            return true;
        }

        return Client is { } client && (SendNext(client) | ReceiveNext(client));
    }

    void IRelayConnection.Wake()
    {
    }

    void IRelayConnection.Abort(string reason)
    {
        Aborted.Add(reason);
        Core.OnConnectionLost("connection reset", _relay.Now);
    }

    private void Connect()
    {
        Attempts.Add(_relay.Now);
        Core.BeginAttempt();
        if (!_relay.IsUp)
        {
            Core.OnConnectionLost("connection refused", _relay.Now);
            return;
        }

        var (relay, node) = (_relay.Accept(), new RelayClientHandshake(_key));
        var refusal = relay.Receive(node.Receive(relay.ChallengeFrame));
        if (relay.ClientId is not { } id)
        {
            node.Receive(refusal);
            Core.OnRefused(node.FailureReason!, _relay.Now); // set by the refusal
            return;
        }

        Assert.Equal(RelayId.FromBytes(Id), id);
        _server = _relay.Core;
        Client = _server.Add(id, _supportsStatus, this, _relay.Now);
        Assert.True(Client.Link.TryDequeue(_relay.Now, out var first));
        Client.Link.OnWritten();
        node.Receive(first.Span);
        first.Release();
        Assert.True(node.IsAdmitted);
        Core.Open(_relay.Now);
    }

    private bool SendNext(RelayServerClient client)
    {
        if (!Core.TryDequeue(_relay.Now, out var message))
            return false;
        Core.OnWritten();
        if (Writes)
            _server!.Receive(client, message, _relay.Now); // set while connected
        else
            message.Release();
        return true;
    }

    private bool ReceiveNext(RelayServerClient client)
    {
        if (!Reads || !client.Link.TryDequeue(_relay.Now, out var message))
        {
            if (Reads && client.IsClosing)
                Core.OnConnectionLost("closed", _relay.Now);
            return false;
        }

        client.Link.OnWritten();
        Assert.True(RelayFrame.TryRead(message.Span, out var frame));
        Received.Add((frame.Type, frame.Payload.IsEmpty ? 0 : frame.Payload[0]));
        if (frame.Type is RelayFrameType.RelayToClientDatagram or RelayFrameType.RelayToClientDatagramBatch)
            Source = frame.Id.ToArray();
        Core.Receive(frame, _relay.Now);
        message.Release();
        return true;
    }

    private void Disconnect()
    {
        _server!.Remove(Client!); // both are set while connected
        Client = null;
    }
}
