using System.Net;
using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>ICMP "port unreachable" on real sockets.</summary>
public sealed class ClosedPortTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_closed_port_is_reported_and_does_not_fail_the_datagram_to_another_peer(bool isDualStack)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && (Socket.OSSupportsIPv6 || !isDualStack), "Only Linux reports closed ports.");
        using var open = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        using var closed = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        closed.Connect((IPEndPoint)open.Client.LocalEndPoint!); // the port stays reserved, but is closed to every other sender
        using var socket = SystemSockets.Wrap(
            isDualStack ? new Socket(SocketType.Dgram, ProtocolType.Udp) : new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
        List<byte[]> reports = [];
        socket.SetPortUnreachableHandler(quoted => reports.Add(quoted.ToArray()));

        socket.SetDestination((IPEndPoint)closed.Client.LocalEndPoint!, null, default);
        socket.Send([1, 2, 3]);
        Assert.True(socket.Socket.Poll(BusyMachine.Timeout, SelectMode.SelectError));
        socket.SetDestination((IPEndPoint)open.Client.LocalEndPoint!, null, default);

        Assert.Equal(SocketError.Success, socket.Send([4]));
        Assert.True(open.Client.Poll(BusyMachine.Timeout, SelectMode.SelectRead));
        Assert.Equal([1, 2, 3], Assert.Single(reports));
    }

    [Theory]
    [InlineData(0, 8, 1)]
    [InlineData(1, 8, 0)]
    [InlineData(0, 7, 0)]
    public async Task A_report_counts_only_if_it_quotes_the_connection_id(byte flip, int length, int expected)
    {
        await using var server = LoopbackTests.Bind(1);
        await using var client = LoopbackTests.Bind(2);
        var connection = (await client.ConnectAsync(server.LocalEndPoints[0], server.PublicKey, [LoopbackTests.Alpn])).Driver;
        var (reports, handled) = (0, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        connection.Connection.PortUnreachableCallback = () => reports++;

        connection.Driver.EventLoop.Run(
            driver =>
            {
                byte[] quoted = [0x40, .. connection.Core.RemoteIds.Current.ToArray().AsSpan(0, length)];
                quoted[^1] ^= flip;
                driver.Connections.OnPortUnreachable(quoted);
                driver.EventLoop.Run(static done => done.SetResult(), handled);
            },
            connection.Driver);

        await handled.Task.WaitAsync(BusyMachine.Timeout);
        Assert.Equal(expected, reports);
    }
}
