namespace Mosaik.Streams.Protocol;

/// <summary>The writer of one subscription, which the fan-out core can wake or disconnect.</summary>
internal interface IBacklogOwner
{
    /// <summary>The number of frame bytes that the consumer has acknowledged, or <see cref="long.MaxValue"/> if unknown.</summary>
    long AcknowledgedBytes => long.MaxValue;

    /// <summary>Wakes the writer because its backlog has new messages.</summary>
    void Wake();

    /// <summary>Writes the current batch on the calling thread, after <see cref="Backlog.TryBeginInlineWrite"/> succeeded.</summary>
    void WriteInline();

    /// <summary>Disconnects a subscription that was removed from the active set for lagging.</summary>
    void DisconnectLagging();
}
