using Mosaik.Quic;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>
/// The simulated application on one side of a connection. It is driven by events, verifies every received byte, and checks the close
/// reason.
/// </summary>
internal sealed partial class QuicEnd(QuicWorld world, Conversation conversation, QuicNode node, QuicConnectionCore core, ConnectionOracle oracle, bool isServer)
    : IConnectionListener
{
    /// <summary>The application close code for a completed conversation.</summary>
    public const ulong DoneCode = 204;

    private const int ExportLength = 32;
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(30);

    private readonly SimulationRandom _random = world.Workload;
    private bool _isCrashed;
    private bool _isDrained;

    public QuicConnectionCore Core => core;

    public ConnectionOracle Oracle => oracle;

    public QuicNode Node => node;

    public bool IsServer => isServer;

    public Conversation Conversation => conversation;

    public bool IsConnected { get; private set; }

    public bool IsClosed { get; private set; }

    /// <summary>Whether all streams of both sides have finished. Set only on the client, which then closes the connection.</summary>
    public bool HasCompleted { get; private set; }

    public bool IsOver => _isDrained || _isCrashed;

    /// <summary>The keying material both ends must export.</summary>
    public byte[]? Exported { get; private set; }

    /// <summary>The oracles on the other side.</summary>
    public IEnumerable<ConnectionOracle> PeerOracles => isServer
        ? conversation.Client is { } client ? [client.Oracle] : []
        : conversation.Servers.Select(static end => end.Oracle);

    /// <summary>Describes the current state for a failure message.</summary>
    public string Describe() => $"{core.State}, {_finished} of {conversation.TotalStreams} streams done, open: "
        + string.Join(' ', _streams.Select(static s => $"{s.Id.Value}(w{s.Written}{(s.IsSendDone ? "." : "")} r{s.Read}{(s.IsReceiveDone ? "." : "")})"));

    public void OnCrash() => _isCrashed = true;

    public void OnEvent(in ConnectionEvent e)
    {
        if (_isCrashed)
            return;
        if (world.Loop.IsLogging)
            world.Loop.Log($"n{node.Index} {(isServer ? "server" : "client")} {e.Kind} {(e.Kind == ConnectionEventKind.Stream ? e.Stream : core.CloseInfo)}");
        world.Loop.Record(node.Index, e.Kind.ToString(), ((ulong)e.Stream.Kind << 56) ^ e.Stream.Id.Value ^ (e.Stream.Code << 20));
        Require(!_isDrained, "ends are explained", "an event after Drained");
        switch (e.Kind)
        {
            case ConnectionEventKind.Connected:
                OnConnected();
                break;
            case ConnectionEventKind.Stream when InjectedFault is null:
                OnStreamEvent(e.Stream);
                break;
            case ConnectionEventKind.Closed:
                OnClosed();
                break;
            case ConnectionEventKind.Drained:
                Require(IsClosed, "ends are explained", "drained without being closed");
                _isDrained = true;
                core.Dispose();
                break;
        }
        if (!IsClosed && InjectedFault is null)
            CheckBuffers();
    }

    private void OnConnected()
    {
        Require(!IsConnected, "both ends agree", "connected twice");
        IsConnected = true;
        CheckAgreement();
        _toOpen[0] = conversation.Streams[Conversation.KindOf(isServer, bidirectional: true)];
        _toOpen[1] = conversation.Streams[Conversation.KindOf(isServer, bidirectional: false)];
        OpenStreams(bidirectional: true);
        OpenStreams(bidirectional: false);
        CloseWhenDone();
    }

    /// <summary>Checks that both sides agree on identities, ALPN and exported keys.</summary>
    private void CheckAgreement()
    {
        var peer = world.Nodes[isServer ? conversation.Plan.Client : conversation.Plan.Server];
        Require(core.PeerPublicKey.Span.SequenceEqual(peer.Identity.PublicKey.Span), "both ends agree", "the peer has another identity");
        Require(core.Alpn == QuicNode.Alpn, "both ends agree", $"protocol {core.Alpn}");
        var exported = new byte[ExportLength];
        Require(core.ExportKeyingMaterial("simulation"u8, "context"u8, exported), "both ends agree", "nothing to export");
        Exported = exported;
        IEnumerable<QuicEnd> others = isServer ? conversation.Client is { } client ? [client] : [] : conversation.Servers;
        foreach (var other in others.Where(static end => end.Exported is not null))
        {
            // A server that lost its state may have two connections for one client, and only one of them has matching keys.
            if (conversation.Servers.Count == 1)
                Require(other.Exported!.AsSpan().SequenceEqual(exported), "both ends agree", "the ends export different keys");   // filtered above
        }
    }

    private void OnClosed()
    {
        Require(!IsClosed, "ends are explained", "closed twice");
        IsClosed = true;
        // What was received before the close is readable after it.
        foreach (var stream in _streams)
            Read(stream);
        world.CloseChecker.Check(this, core.CloseInfo!);   // Closed is raised after CloseInfo is set
        if (isServer && core.CloseInfo is { Kind: QuicCloseKind.Application, IsRemote: true, Code: DoneCode })
            CheckAllArrived();
    }

    /// <summary>Buffered bytes stay within the windows.</summary>
    private void CheckBuffers()
    {
        Require(core.BufferedReceiveBytes <= node.Plan.LargestConnectionWindow, "buffers are bounded",
            $"{core.BufferedReceiveBytes} bytes buffered, window {node.Plan.LargestConnectionWindow}");
        Require(core.UnacknowledgedBytes <= StreamLimits.DefaultMaxUnacknowledgedBytes, "buffers are bounded",
            $"{core.UnacknowledgedBytes} bytes unacknowledged");
    }

    private void Later(Action action) => At(world.Loop.Now + (LongestPause * _random.NextDouble()), action);

    private void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            throw new InvariantViolationException(invariant, $"n{node.Index} {(isServer ? "server" : "client")}: {detail}");
    }
}
