using System.Net;
using System.Security.Cryptography;
using Mosaik.Quic;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Wire;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// Generates valid QUIC Initial datagrams by re-encrypting one captured client Initial for random connection ids. Each starts a new
/// handshake at the server, for about 1 % of a real client's work.
/// </summary>
internal sealed class InitialDatagrams
{
    public const int Size = QuicOptions.SmallestMaxDatagramSize;

    private readonly byte[] _plaintext = new byte[Size];
    private readonly PacketHeader _header;
    private readonly int _numberLength;
    private readonly ulong _number;

    public InitialDatagrams(IPEndPoint server, ReadOnlyMemory<byte> serverKey, IReadOnlyList<string> alpn)
    {
        var options = new QuicOptions { IdentitySeed = RandomNumberGenerator.GetBytes(QuicOptions.KeyLength) };
        using var identity = Ed25519SigningKey.FromSeed(options.IdentitySeed.Span);
        var client = new QuicEndpointCore(EndpointSettings.FromOptions(options, identity, keyLog: null));
        var buffer = new byte[64 * 1024];
        if (client.Connect(TimeSpan.Zero, new PathAddress(server), serverKey, serverName: null, alpn) is null
            || !client.PollTransmit(TimeSpan.Zero, buffer, out var transmit) || transmit.Length != Size
            || !PacketHeader.TryParse(buffer.AsSpan(0, Size), 0, out _header) || _header.End != Size)
        {
            throw new InvalidOperationException($"The client's first datagram is not a single packet of {Size} bytes.");
        }

        buffer.AsSpan(0, Size).CopyTo(_plaintext);
        var (keys, serverKeys) = InitialKeys.Derive(Destination(_plaintext));
        using (keys)
        using (serverKeys)
        {
            PacketProtection.TryRemoveHeaderProtection(
                keys.HeaderProtection, _plaintext, _header.PacketNumberOffset, out _numberLength, out var truncated);
            _number = PacketNumber.Decode(truncated, _numberLength, null);
            var headerLength = _header.PacketNumberOffset + _numberLength;
            if (!keys.TryOpen(_number, _plaintext.AsSpan(0, headerLength), _plaintext.AsSpan(headerLength)))
                throw new InvalidOperationException("The client's Initial packet failed to decrypt.");
        }
    }

    /// <summary>Writes an Initial datagram with a new connection id.</summary>
    public void Write(Span<byte> datagram)
    {
        _plaintext.CopyTo(datagram);
        var destination = Destination(datagram);
        RandomNumberGenerator.Fill(destination);
        var (keys, serverKeys) = InitialKeys.Derive(destination);
        using (keys)
        using (serverKeys)
            PacketProtection.Seal(keys, datagram, _header.PacketNumberOffset, _numberLength, _number);
    }

    private Span<byte> Destination(Span<byte> datagram) =>
        datagram.Slice(_header.DestinationIdRange.Offset, _header.DestinationIdRange.Length);
}
