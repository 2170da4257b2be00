using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>Observes every input to a node of a <see cref="RaftCluster"/>, and the messages that the node sends in response.</summary>
internal interface IClusterObserver
{
    /// <summary>Called before each input. A turn processes one or more inputs.</summary>
    void Before(ClusterNode node, in ClusterInput input);

    /// <summary>Called when a node sends a message. A null <paramref name="to"/> means a broadcast.</summary>
    void Sent(ClusterNode node, PeerId? to, byte[] message);

    /// <summary>Called after a turn, when all its effects have been executed.</summary>
    /// <param name="node">The node.</param>
    /// <param name="last">The last input of the turn.</param>
    /// <param name="inputs">The number of inputs in the turn.</param>
    void After(ClusterNode node, in ClusterInput last, int inputs);
}

/// <summary>The kind of input to a node.</summary>
internal enum InputKind
{
    Other,
    Start,
    BondUp,
    BondDown,
    Message,
    Submit,
    Query,
    Timer,
    Tickets,

    /// <summary>Part of a message, which shows that the sender is alive.</summary>
    Bytes,
}

/// <summary>One input to a node.</summary>
/// <param name="Kind">The kind of input.</param>
internal readonly record struct ClusterInput(InputKind Kind)
{
    /// <summary>The trace text of an input that is not a message.</summary>
    public string? Description { get; init; }

    /// <summary>The sender of a message, or the other end of a bond.</summary>
    public ClusterNode? From { get; init; }

    /// <summary>For a closed bond: whether the peer left gracefully.</summary>
    public bool HasDeparted { get; init; }

    /// <summary>The message, without the bond tag.</summary>
    public byte[]? Message { get; init; }

    /// <summary>The token of a call or query.</summary>
    public ulong Token { get; init; }

    /// <summary>The submitted commands; empty for a query.</summary>
    public IReadOnlyList<string> Commands { get; init; } = [];

    /// <summary>What the caller of commands waits for.</summary>
    public SubmitMode Mode { get; init; }

    /// <summary>For a ticket change: whether the tickets are valid.</summary>
    public bool IsAuthorized { get; init; }

    /// <summary>Whether a query is strong.</summary>
    public bool IsStrong { get; init; }

    /// <summary>Whether the query is one that the state machine does not support.</summary>
    public bool IsUnknown { get; init; }

    /// <summary>Formats the input as a trace line.</summary>
    public string Describe(ClusterNode node) => Kind == InputKind.Message
        ? $"{node.Name} <- {From!.Name} {(Message!.Length == 0 ? "nothing" : ((RaftMessageKind)Message[0]).ToString())}"
        : $"{node.Name} {Description}";
}

/// <summary>An input and the action that passes it to the core.</summary>
internal readonly record struct ClusterEvent(ClusterInput Input, Action<ClusterNode> Run);
