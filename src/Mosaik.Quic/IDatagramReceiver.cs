namespace Mosaik.Quic;

/// <summary>
/// Receives the datagrams of an <see cref="IDatagramSocket"/>. The QUIC endpoint implements this interface.
/// </summary>
/// <remarks>Calls for one socket must not overlap. The methods return quickly and never throw.</remarks>
public interface IDatagramReceiver
{
    /// <summary>Delivers received datagrams. The receiver takes ownership of <paramref name="datagrams"/>.</summary>
    void OnReceived(ReceivedDatagrams datagrams);

    /// <summary>Delivers the results of one system call, oldest first, so that they can be processed together.</summary>
    internal void OnReceivedBatch(ReadOnlySpan<ReceivedDatagrams> batch)
    {
        foreach (var datagrams in batch)
            OnReceived(datagrams);
    }

    /// <summary>
    /// Signals that all pending datagrams were passed to <see cref="OnReceived"/>, so that the endpoint sends its
    /// responses. The socket must call this after every batch of <see cref="OnReceived"/> calls.
    /// </summary>
    void OnDrained();

    /// <summary>
    /// Signals that the socket failed and can no longer receive. It is not called when the owner disposes the socket.
    /// </summary>
    void OnFailed(Exception exception);
}
