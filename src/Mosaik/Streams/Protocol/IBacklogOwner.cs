namespace Mosaik.Streams.Protocol;

/// <summary>The writer of one subscription, as the fan-out core sees it: somebody to wake or to drop.</summary>
internal interface IBacklogOwner
{
    /// <summary>How many bytes of frames the consumer has acknowledged; <see cref="long.MaxValue"/> where nobody knows.</summary>
    long AcknowledgedBytes => long.MaxValue;

    /// <summary>There is something to take again.</summary>
    void Wake();

    /// <summary>The writer's place was lent to the caller: its thread writes the batch.</summary>
    void WriteLent();

    /// <summary>The subscription has left the active set because it lags.</summary>
    void DropLagging();
}
