using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>One socket of an endpoint, and its side of the driver.</summary>
/// <param name="driver">The driver.</param>
/// <param name="socket">The socket.</param>
/// <param name="number">Its place among those of the endpoint, from 1 on; 0 if it serves a single connection.</param>
/// <param name="dialSocket">0, or the number of the one connection it serves.</param>
internal sealed class EndpointSocket(QuicEndpointDriver driver, IDatagramSocket socket, int number = 0, int dialSocket = 0)
    : IDatagramReceiver
{
    public IDatagramSocket Socket { get; } = socket;

    public IPEndPoint Local => Socket.LocalEndPoint;

    /// <summary>Its place among those of the endpoint, from 1 on; 0 if it serves a single connection.</summary>
    public int Number => number;

    /// <summary>0, or the number of the one connection it serves.</summary>
    public int DialSocket => dialSocket;

    /// <summary>Whether it is one of <see cref="SideSockets"/>, with the number of the socket that it stands in for.</summary>
    public bool IsSide { get; init; }

    /// <summary>When it last received something.</summary>
    public TimeSpan HeardAt { get; set; }

    /// <summary>Why it has ended; null while it works.</summary>
    public Exception? Failure { get; set; }

    /// <summary>When it took the place of another one.</summary>
    public TimeSpan OpenedAt { get; init; }

    /// <summary>When the endpoint ends for want of a successor; null before the first failure.</summary>
    public TimeSpan? GiveUpAt { get; set; }

    public void OnReceived(ReceivedDatagrams datagrams) => OnReceivedTogether(new(in datagrams));

    /// <summary>
    /// Entered once for all of them, so that a read which was posted meanwhile ends once with the bytes of all.
    /// </summary>
    public void OnReceivedTogether(ReadOnlySpan<ReceivedDatagrams> batch)
    {
        if (!driver.Turns.TryEnterToReceive())
        {
            // Kept with the buffer, which comes back again and again.
            foreach (var datagrams in batch)
                driver.Turns.PostReceived(datagrams.Work ??= new ReceiveWork(driver, datagrams, this));
            return;
        }

        try
        {
            foreach (var datagrams in batch)
                driver.Receive(datagrams, this);
        }
        finally
        {
            driver.Turns.LeaveReceived();
        }
    }

    public void OnDrained() => driver.Turns.Request();

    public void OnPortClosed(ReadOnlySpan<byte> quoted) => driver.Connections.OnPortClosed(quoted);

    public void OnFailed(Exception exception) => driver.OnSocketFailed(this, exception);

    private sealed class ReceiveWork(QuicEndpointDriver driver, ReceivedDatagrams datagrams, EndpointSocket entry) : IWork
    {
        public IWork? Next { get; set; }

        public void Run() => driver.Receive(datagrams, entry);
    }
}
