using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

/// <summary>The cores of a relay and of its nodes, connected by messages that take no time, under a clock that the test moves.</summary>
internal sealed class VirtualRelay(ulong seed, long maxWaitingBytes = 1 << 30, int? bytesPerSecond = null)
{
    private readonly SeededRandom _random = new(seed);

    /// <summary>The time.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>Whether nodes can connect.</summary>
    public bool IsUp { get; set; } = true;

    /// <summary>Who may.</summary>
    public Func<RelayId, bool> IsAllowed { get; set; } = static _ => true;

    /// <summary>The relay.</summary>
    public RelayServerCore Core { get; private set; } = new(new SeededRandom(~seed), maxWaitingBytes, bytesPerSecond);

    /// <summary>The nodes.</summary>
    public List<VirtualNode> Nodes { get; } = [];

    /// <summary>A new node.</summary>
    public VirtualNode Add(byte key, bool knowsStatus = false)
    {
        var node = new VirtualNode(this, key, knowsStatus, new RelayClientCore(_random, Now));
        Nodes.Add(node);
        Run(TimeSpan.Zero);
        return node;
    }

    /// <summary>Lets time pass, from one thing to do to the next.</summary>
    public void Run(TimeSpan time)
    {
        var end = Now + time;
        while (true)
        {
            while (Nodes.Aggregate(false, static (moved, node) => node.Move() || moved))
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

    /// <summary>The relay ends, and another one takes its place.</summary>
    public void Restart()
    {
        Core.AnnounceRestart();
        Run(TimeSpan.Zero);
        Core = new RelayServerCore(_random, maxWaitingBytes, bytesPerSecond);
    }

    /// <summary>The relay's part of a new connection.</summary>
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
    private readonly bool _knowsStatus;
    private RelayServerCore? _server;

    public VirtualNode(VirtualRelay relay, byte key, bool knowsStatus, RelayClientCore core)
    {
        (_relay, _knowsStatus, Core) = (relay, knowsStatus, core);
        _key = Ed25519SigningKey.FromSeed([.. Enumerable.Repeat(key, 32)]);
    }

    public RelayClientCore Core { get; }

    public ReadOnlySpan<byte> Id => _key.PublicKey.Span;

    /// <summary>The connection as the relay has it; null without one.</summary>
    public RelayServerClient? Client { get; private set; }

    /// <summary>When the node has tried to connect.</summary>
    public List<TimeSpan> Attempts { get; } = [];

    /// <summary>What has come, datagrams as their first byte.</summary>
    public List<(RelayFrameType Type, int Value)> Received { get; } = [];

    /// <summary>Who has sent the last datagrams, as the relay says.</summary>
    public byte[] Source { get; private set; } = [];

    /// <summary>Whether the node reads; the relay waits to write otherwise.</summary>
    public bool Reads { get; set; } = true;

    /// <summary>Whether the network carries what the node writes.</summary>
    public bool Writes { get; set; } = true;

    /// <summary>Why the relay has ended connections.</summary>
    public List<string> Aborted { get; } = [];

    public bool Send(VirtualNode to, byte datagram) =>
        Core.TrySend(RelayMessage.OfDatagrams(to.Id, Ecn.NotEct, 0, [datagram]), 1, _relay.Now);

    /// <summary>Does what can be done now.</summary>
    /// <returns>Whether there was anything.</returns>
    public bool Move()
    {
        if (Client is not null && !Core.IsOpen)
            Disconnect();
        if (Core.IsAttemptDue(_relay.Now))
        {
            Connect();
            return true;
        }

        return Client is { } client && (MoveOut(client) | MoveIn(client));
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
        var refusal = relay.Receive(node.Receive(relay.Challenge));
        if (relay.Client is not { } id)
        {
            node.Receive(refusal);
            Core.OnRefused(node.Problem!, _relay.Now); // the relay has said why
            return;
        }

        Assert.Equal(RelayId.Of(Id), id);
        _server = _relay.Core;
        Client = _server.Add(id, _knowsStatus, this, _relay.Now);
        Assert.True(RelayServerCore.TryTake(Client, _relay.Now, out var first));
        RelayServerCore.OnWritten(Client);
        node.Receive(first.Span);
        first.Release();
        Assert.True(node.IsAdmitted);
        Core.Open(_relay.Now);
    }

    private bool MoveOut(RelayServerClient client)
    {
        if (!Core.TryTake(_relay.Now, out var message))
            return false;
        Core.OnWritten();
        if (Writes)
            _server!.Receive(client, message, _relay.Now); // there is a client
        else
            message.Release();
        return true;
    }

    private bool MoveIn(RelayServerClient client)
    {
        if (!Reads || !RelayServerCore.TryTake(client, _relay.Now, out var message))
        {
            if (Reads && client.IsClosing)
                Core.OnConnectionLost("closed", _relay.Now);
            return false;
        }

        RelayServerCore.OnWritten(client);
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
        _server!.Remove(Client!); // both are there, or neither
        Client = null;
    }
}
