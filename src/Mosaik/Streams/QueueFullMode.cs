namespace Mosaik.Streams;

/// <summary>Specifies what a consumer does when its queue is full because the application reads too slowly.</summary>
public enum QueueFullMode
{
    /// <summary>
    /// The consumer stops reading from the network, which applies backpressure to the producers. The consumer itself
    /// drops no messages.
    /// </summary>
    Wait = 0,

    /// <summary>
    /// The consumer drops the oldest queued message to store the newest, and counts the drop. Writes never wait
    /// for it: if its link is too slow, the producer drops the oldest messages for it too.
    /// </summary>
    DropOldest = 1,
}
