namespace Mosaik.Streams;

/// <summary>The result of <see cref="Consumer{T}.TryReceive"/>.</summary>
public enum ReceiveResult
{
    /// <summary>A message was read.</summary>
    Item = 0,

    /// <summary>No message is currently available.</summary>
    Empty = 1,

    /// <summary>The consumer is closed, and no messages remain.</summary>
    Closed = 2,
}
