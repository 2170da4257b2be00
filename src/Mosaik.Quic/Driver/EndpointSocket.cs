using System.Net;

namespace Mosaik.Quic.Driver;

/// <summary>One socket of an endpoint. Passes its received datagrams to the driver.</summary>
/// <param name="driver">The driver.</param>
/// <param name="socket">The socket.</param>
/// <param name="sharedSocketId">The 1-based index among the endpoint's shared sockets; 0 for a socket dedicated to one connection.</param>
/// <param name="dedicatedSocketId">The id of a dedicated socket; 0 for a shared socket.</param>
internal sealed class EndpointSocket(QuicEndpointDriver driver, IDatagramSocket socket, int sharedSocketId = 0, int dedicatedSocketId = 0)
    : IDatagramReceiver
{
    public IDatagramSocket Socket { get; } = socket;

    public IPEndPoint LocalEndPoint => Socket.LocalEndPoint;

    public int SharedSocketId => sharedSocketId;

    public int DedicatedSocketId => dedicatedSocketId;

    /// <summary>
    /// Whether the socket replaces the shared socket <see cref="SharedSocketId"/> for one remote address, because the local NAT forwards
    /// that address's packets only to this socket's port (see <see cref="SideSockets"/>).
    /// </summary>
    public bool IsSideSocket { get; init; }

    public TimeSpan LastReceivedAt { get; set; }

    /// <summary>The error that stopped the socket; null while it works.</summary>
    public Exception? Failure { get; set; }

    /// <summary>The time at which the socket was opened, if it replaces a failed socket.</summary>
    public TimeSpan OpenedAt { get; init; }

    /// <summary>
    /// The deadline for replacing this socket after a failure. If the deadline is missed, the endpoint closes. Null before the first
    /// failure.
    /// </summary>
    public TimeSpan? ReopenDeadline { get; set; }

    public void OnReceived(ReceivedDatagrams datagrams) => OnReceivedBatch(new(in datagrams));

    /// <summary>Acquires the driver lock once per batch, so that a pending read completes once with all the data.</summary>
    public void OnReceivedBatch(ReadOnlySpan<ReceivedDatagrams> batch)
    {
        if (!driver.EventLoop.TryEnterToReceive())
        {
            // The work item is cached on the pooled buffer to avoid allocations.
            foreach (var datagrams in batch)
                driver.EventLoop.PostReceived(datagrams.WorkItem ??= new ReceiveWork(driver, datagrams, this));
            return;
        }

        try
        {
            foreach (var datagrams in batch)
                driver.Receive(datagrams, this);
        }
        finally
        {
            driver.EventLoop.LeaveAfterReceive();
        }
    }

    public void OnDrained() => driver.EventLoop.RequestTurn();

    public void OnPortUnreachable(ReadOnlySpan<byte> rejectedDatagram) => driver.Connections.OnPortUnreachable(rejectedDatagram);

    public void OnFailed(Exception exception) => driver.OnSocketFailed(this, exception);

    private sealed class ReceiveWork(QuicEndpointDriver driver, ReceivedDatagrams datagrams, EndpointSocket source) : IDriverWorkItem
    {
        public IDriverWorkItem? Next { get; set; }

        public void Run() => driver.Receive(datagrams, source);
    }
}
