using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>Reports that messages intended for a consumer were not delivered to the application.</summary>
/// <param name="ProducerId">The id of the node that produced the messages.</param>
/// <param name="Cause">The cause of the loss.</param>
/// <param name="Message">A description of the loss and how to prevent it.</param>
public sealed record DatumLoss(PeerId ProducerId, DatumLossCause Cause, string Message)
{
    /// <summary>The number of messages that the consumer has missed while it was disconnected, or null if it is unknown or the cause is another.</summary>
    public long? MissedCount { get; init; }
}
