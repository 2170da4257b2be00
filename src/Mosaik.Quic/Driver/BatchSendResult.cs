namespace Mosaik.Quic.Driver;

/// <summary>The reason why <see cref="BatchSender"/> stopped sending.</summary>
internal enum BatchSendResult
{
    /// <summary>The batch limit was reached.</summary>
    LimitReached,

    /// <summary>All pending datagrams were sent.</summary>
    Completed,

    /// <summary>A socket's send buffer is full. The batch is retried later.</summary>
    WouldBlock,
}
