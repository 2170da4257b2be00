namespace Mosaik.Streams;

/// <summary>The result of <see cref="Producer{T}.TrySend"/>.</summary>
public enum SendResult
{
    /// <summary>The message was queued, and will be sent to every currently subscribed consumer.</summary>
    Accepted = 0,

    /// <summary>
    /// The message was not queued, because the buffer is full or another write is already waiting. Retry later, or use
    /// <see cref="Producer{T}.WriteAsync"/> to wait.
    /// </summary>
    Full = 1,

    /// <summary>
    /// The message was not queued, because too few consumers are connected for the producer to be online.
    /// </summary>
    Offline = 2,

    /// <summary>The message was not queued, because the producer or its network is closed.</summary>
    Closed = 3,
}
