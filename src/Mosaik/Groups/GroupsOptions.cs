using Mosaik.Networking;

namespace Mosaik.Groups;

/// <summary>Settings of all groups of a network. Immutable.</summary>
public sealed record GroupsOptions
{
    /// <summary>How long either side of a handshake waits for the other; default 2 s.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Whether nodes tell each other to which trace a command belongs, so that one trace shows what all members did with it; default true.
    /// Only traces that are recorded are told, and only members of the group learn their ids.
    /// </summary>
    public bool SharesTraces { get; init; } = true;

    /// <summary>
    /// Whether all groups that this node has with another one use one connection; default true. Otherwise, as with Rust nodes, each has
    /// one of its own, and two nodes have 512 groups in common at most.
    /// </summary>
    internal bool SharesConnections { get; init; } = true;

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate() => OptionCheck.Positive(HandshakeTimeout);
}
