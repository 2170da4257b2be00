using System.Security.Cryptography;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>
/// The running hash of all handshake messages (RFC 8446 §4.4.1). A client learns the hash algorithm only from ServerHello, so its
/// ClientHello is buffered until then.
/// </summary>
internal sealed class TlsTranscript : IDisposable
{
    private IncrementalHash? _hash;
    private ReadOnlyMemory<byte> _bufferedHello;

    internal bool IsHashSelected => _hash is not null;

    internal int HashLength => Hash.HashLengthInBytes;

    private IncrementalHash Hash =>
        _hash ?? throw new InvalidOperationException("The transcript hash algorithm has not been selected yet.");

    /// <summary>Buffers a client's first ClientHello until the hash algorithm is selected.</summary>
    internal void AppendBeforeSelection(ReadOnlyMemory<byte> message) => _bufferedHello = message;

    /// <summary>Selects the hash algorithm and hashes the buffered ClientHello.</summary>
    internal void SelectHash(CipherSuite suite)
    {
        _hash = IncrementalHash.CreateHash(suite.Hash);
        _hash.AppendData(_bufferedHello.Span);
        _bufferedHello = default;
    }

    /// <summary>Adds a whole message with its header.</summary>
    internal void Append(ReadOnlySpan<byte> message) => Hash.AppendData(message);

    /// <summary>Writes the current hash without resetting it, and returns the written part.</summary>
    internal ReadOnlySpan<byte> GetCurrentHash(Span<byte> destination) =>
        destination[..Hash.GetCurrentHash(destination)];

    /// <summary>Replaces the first ClientHello with a message_hash message, as required after HelloRetryRequest.</summary>
    internal void ReplaceWithMessageHash()
    {
        var hash = Hash;
        Span<byte> message = stackalloc byte[TlsConstants.HeaderLength + TlsKeySchedule.MaxHashLength];
        message[0] = (byte)HandshakeType.MessageHash;
        message[1] = 0;
        message[2] = 0;
        message[3] = (byte)hash.HashLengthInBytes;
        var length = hash.GetHashAndReset(message[TlsConstants.HeaderLength..]);
        hash.AppendData(message[..(TlsConstants.HeaderLength + length)]);
    }

    public void Dispose() => _hash?.Dispose();
}
