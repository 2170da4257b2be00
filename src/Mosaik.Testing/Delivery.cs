namespace Mosaik.Testing;

/// <summary>
/// A message in flight between the two sides of a connection. If the link is blocked, the message is held and retransmitted later. Guarded
/// by the network's lock.
/// </summary>
internal abstract class Delivery(InMemoryConnection owner, int bytes) : DelayedAction
{
    /// <summary>The sending side. Its held messages are discarded when it closes.</summary>
    public InMemoryConnection Owner { get; protected set; } = owner;

    /// <summary>The number of stream data bytes in the message.</summary>
    public int Bytes { get; protected set; } = bytes;

    /// <inheritdoc/>
    public sealed override void Run() => Owner.Network.Arrive(this);

    /// <summary>Called when the message reaches the receiver.</summary>
    public abstract void Arrive();
}
