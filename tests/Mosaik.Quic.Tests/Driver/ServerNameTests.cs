using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Anyone can derive the keys of an Initial packet, so its ClientHello must not identify the dialed node.</summary>
public sealed class ServerNameTests
{
    [Fact]
    public async Task The_first_packet_does_not_name_the_dialed_key()
    {
        // A key, and its base32hex form, which Rust nodes send as the server name.
        var key = Convert.FromHexString("197f6b23e16c8532c6abc838facd5ea789be0c76b2920334039bfa8b3d368d61");
        const string name = "35vmm8v1di2j5hlbp0sfljauku4rs33mma906d03jft8mf9mhlgg";
        using var server = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        await using var client = QuicEndpoint.Bind(new QuicOptions { IdentitySeed = new byte[QuicOptions.KeyLength], BindEndPoints = [new(IPAddress.Loopback, 0)] });
        using var stop = new CancellationTokenSource(BusyMachine.Timeout);
        var connecting = client.ConnectAsync((IPEndPoint)server.Client.LocalEndPoint!, key, [DriverWorld.Alpn], stop.Token).AsTask(); // the socket is bound

        var hello = OpenInitial((await server.ReceiveAsync(stop.Token)).Buffer);

        Assert.Contains(DriverWorld.Alpn, hello, StringComparison.Ordinal);
        Assert.DoesNotContain(name, hello, StringComparison.Ordinal);
        Assert.DoesNotContain(Encoding.Latin1.GetString(key), hello, StringComparison.Ordinal);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => connecting);
    }

    // The header has five fixed bytes, two connection ids with their lengths, an empty token and a length of two bytes (RFC 9000, 17.2.2).
    private static string OpenInitial(byte[] datagram)
    {
        var destination = datagram.AsSpan(6, datagram[5]);
        var numberOffset = 6 + destination.Length + 1 + datagram[6 + destination.Length] + 1 + 2;
        var packet = datagram.AsSpan(0, numberOffset + (BinaryPrimitives.ReadUInt16BigEndian(datagram.AsSpan(numberOffset - 2)) & 0x3FFF));
        var (client, server) = InitialKeys.Derive(destination);
        using (client)
        using (server)
        {
            Assert.True(PacketProtection.TryRemoveHeaderProtection(client.HeaderProtection, packet, numberOffset, out var length, out var number));
            Assert.True(client.TryOpen(number, packet[..(numberOffset + length)], packet[(numberOffset + length)..]));
            return Encoding.Latin1.GetString(packet[(numberOffset + length)..]);
        }
    }
}
