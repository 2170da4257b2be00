using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests membership between this library's nodes and peers that emulate iroh-gossip, message by message.</summary>
public sealed class RustPeerMembershipTests
{
    private readonly Dictionary<PeerId, GossipCore> _nodes = [];
    private readonly Queue<(PeerId From, PeerId To, GossipMessage Message)> _inFlight = [];

    [Fact]
    public void A_restarted_node_answers_every_request_from_Rust_peers()
    {
        Start('P', emulatesRust: true);
        Start('R', emulatesRust: true);
        Start('N', emulatesRust: false);
        Join('P', 'R');
        Join('N', 'R');
        Assert.Equal(["N", "R"], NeighborsOf('P'));

        // N restarts on another port. The others still have connections to its old process, and drop N when those close.
        Start('N', emulatesRust: false);
        Join('N', 'R');
        Assert.Equal(["P", "R"], NeighborsOf('N'));
        _nodes[Peers.Of('P')].OnPeerDisconnected(Peers.Of('N'));
        _nodes[Peers.Of('R')].OnPeerDisconnected(Peers.Of('N'));
        Deliver();

        Join('N', 'R');
        Assert.Equal(["N", "R"], NeighborsOf('P')); // P adds only peers that reply
        Assert.Equal(["N", "P"], NeighborsOf('R'));
        Assert.DoesNotContain(Peers.Of('N'), MembershipOf('P').PendingPeers); // iroh-gossip does not answer a Join from a peer
        Assert.DoesNotContain(Peers.Of('N'), MembershipOf('R').PendingPeers); // whose reply is pending
    }

    [Fact]
    public void Neighbor_replies_do_not_loop_forever()
    {
        Start('A', emulatesRust: false);
        Start('B', emulatesRust: false);
        var a = _nodes[Peers.Of('A')];
        a.Receive(Peers.Of('B'), Peers.Topic, new ForwardJoinMessage(Peers.Info('B'), 0), default);
        Collect(Peers.Of('A'));
        a.OnPeerDisconnected(Peers.Of('B')); // A now mistakes B's reply for a request
        Deliver();
        Assert.Equal(["B"], NeighborsOf('A'));
        Assert.Equal(["A"], NeighborsOf('B'));
    }

    private void Start(char name, bool emulatesRust)
    {
        var core = new GossipCore(Peers.Of(name), null, new GossipOptions(), new SeededRandom(name), emulatesIrohGossip: emulatesRust);
        core.Join(Peers.Topic, []);
        core.Effects.Clear();
        _nodes[Peers.Of(name)] = core;
    }

    private void Join(char joiner, char contact)
    {
        _nodes[Peers.Of(joiner)].Join(Peers.Topic, [Peers.Of(contact)]);
        Deliver();
    }

    private HyParViewCore MembershipOf(char name) => _nodes[Peers.Of(name)].FindTopic(Peers.Topic)!.Membership; // all have joined it

    private string[] NeighborsOf(char name) => Peers.Text(MembershipOf(name).ActiveView);

    /// <summary>Delivers messages in order until none is in flight. Timers do not run.</summary>
    private void Deliver()
    {
        foreach (var node in _nodes.Keys)
            Collect(node);
        for (var delivered = 0; _inFlight.TryDequeue(out var next); delivered++)
        {
            Assert.True(delivered < 50, "the messages have no end");
            _nodes[next.To].Receive(next.From, Peers.Topic, next.Message, default);
            Collect(next.To);
        }
    }

    private void Collect(PeerId node)
    {
        var effects = _nodes[node].Effects;
        foreach (var send in effects.OfType<GossipEffect.Send>())
            _inFlight.Enqueue((node, send.Peer, send.Message));
        effects.Clear();
    }
}
