namespace Mosaik.Testing;

/// <summary>
/// A message in flight between the two sides of a connection. If the link is blocked, the message is held and retransmitted later. Guarded
/// by the network's lock.
/// </summary>
internal abstract class InFlightMessage(InMemoryConnection sender, int byteCount) : DelayedAction
{
    /// <summary>The sending side. Its held messages are discarded when it closes.</summary>
    public InMemoryConnection Sender { get; protected set; } = sender;

    /// <summary>The number of stream data bytes in the message.</summary>
    public int ByteCount { get; protected set; } = byteCount;

    public sealed override void Run() => Sender.Network.OnArrivalDue(this);

    public abstract void Arrive();
}
