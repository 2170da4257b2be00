namespace Mosaik.Testing;

/// <summary>
/// A message in flight between the two sides of a connection. If the link is blocked, the message is held and retransmitted later. Guarded
/// by the network's lock.
/// </summary>
internal abstract class Delivery(InMemoryConnection sender, int bytes) : DelayedAction
{
    /// <summary>The sending side. Its held messages are discarded when it closes.</summary>
    public InMemoryConnection Sender { get; protected set; } = sender;

    /// <summary>The number of stream data bytes in the message.</summary>
    public int Bytes { get; protected set; } = bytes;

    /// <inheritdoc/>
    public sealed override void Run() => Sender.Network.Arrive(this);

    public abstract void Arrive();
}
