using System.Buffers;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Connection;

/// <summary>The result of opening (decrypting and authenticating) a 1-RTT packet.</summary>
internal enum OpenResult
{
    /// <summary>Opened with the current or the previous keys.</summary>
    Opened,

    /// <summary>
    /// Opened with the next keys. The peer has updated its keys, and our write keys are updated before the next packet is sent.
    /// </summary>
    OpenedWithUpdate,

    /// <summary>Authentication failed with all eligible keys.</summary>
    Failed,

    /// <summary>The packet is authentic but violates the key update rules (KEY_UPDATE_ERROR).</summary>
    UpdateViolation,
}

/// <summary>Holds the 1-RTT read and write keys and performs key updates (RFC 9001 §6).</summary>
/// <remarks>
/// <para>Each direction has a key generation, which starts at 0. The generation's lowest bit is the key phase. The next read keys are
/// derived in advance, so that decryption time does not reveal a key update. If a packet's key phase differs from the current phase, its
/// packet number selects the keys. A number below all packets of the current phase indicates a delayed packet, which uses the previous
/// keys. A higher number indicates a key update, which uses the next keys. When the peer starts an update, our write keys are updated
/// immediately. If both sides start an update simultaneously, the keys advance only once.</para> <para>The peer violates the protocol if it
/// uses old keys for a packet numbered after the update, or if it starts a second update before we have acknowledged a packet of the
/// current phase. Old read keys are kept for three probe timeouts. Header protection keys never change.</para> <para>After installing the
/// keys, call <see cref="TryOpen"/> for each packet, <see cref="OnAckSent"/> and <see cref="OnAcknowledged"/> for ACKs,
/// <see cref="TryUpdate"/> when <see cref="NeedsUpdate"/> is true, and <see cref="DropPrevious"/> at <see cref="PreviousExpiry"/>. The
/// caller counts authentication failures, across all encryption levels.</para>
/// </remarks>
internal sealed class OneRttKeys : IDisposable
{
    /// <summary>An update starts this many packets before the confidentiality limit.</summary>
    private const ulong UpdateMargin = 10_000;

    /// <summary>
    /// The number of packets received in a key phase before the next read keys are derived. The delay saves short connections the
    /// derivation. The keys are still ready in time, because no known implementation updates its keys before the tenth packet.
    /// </summary>
    private const int PacketsBeforeDerivation = 8;

    private PacketKeys? _read;
    private PacketKeys? _nextRead;
    private PacketKeys? _previousRead;
    private PacketKeys? _write;
    private ulong _readStart = ulong.MaxValue;      // lowest number opened in the current read phase
    private ulong? _readHighest;                    // highest number opened in the current read phase
    private int _openedInPhase;
    private bool _readPhaseAcknowledged;            // we have sent an ACK for a packet of the current read phase
    private ulong _writeStart;                      // first number that may be sealed with the current write keys
    private bool _writePhaseAcknowledged;           // the peer has acknowledged a packet of the current write phase
    private readonly ulong _updateAfter;

    /// <summary>Creates an instance without keys.</summary>
    /// <param name="updateAfter">The packet count that triggers an update; 0 = shortly before the cipher suite's limit.</param>
    public OneRttKeys(ulong updateAfter) => _updateAfter = updateAfter;

    public bool CanRead => _read is not null;

    public bool CanWrite => _write is not null;

    /// <summary>The number of updates of the peer's keys.</summary>
    public ulong ReadGeneration { get; private set; }

    /// <summary>The number of updates of our keys.</summary>
    public ulong WriteGeneration { get; private set; }

    /// <summary>The key-phase bit of packets we send.</summary>
    public bool WritePhase => (WriteGeneration & 1) != 0;

    /// <summary>The encryption keys. Requires <see cref="CanWrite"/>.</summary>
    public PacketKeys Write => _write ?? throw new InvalidOperationException("No 1-RTT write keys yet.");

    /// <summary>The header protection shared by all read generations. Requires <see cref="CanRead"/>.</summary>
    public HeaderProtection ReadHeaderProtection =>
        (_read ?? throw new InvalidOperationException("No 1-RTT read keys yet.")).HeaderProtection;

    /// <summary>The number of authentication failures that the cipher suite tolerates.</summary>
    public ulong IntegrityLimit => _read?.IntegrityLimit ?? ulong.MaxValue;

    /// <summary>Packets sealed with the current write keys.</summary>
    public ulong PacketsSealed { get; private set; }

    /// <summary>When the old read keys are to be dropped; null when there are none.</summary>
    public TimeSpan? PreviousExpiry { get; private set; }

    /// <summary>Whether the write keys have encrypted enough packets to require an update.</summary>
    public bool NeedsUpdate => _write is not null
        && PacketsSealed >= (_updateAfter != 0 ? _updateAfter : _write.ConfidentialityLimit - UpdateMargin);

    /// <summary>Whether the write keys have reached the confidentiality limit and must not be used again.</summary>
    public bool IsExhausted => _write is not null && PacketsSealed >= _write.ConfidentialityLimit;

    /// <summary>The reason for the last <see cref="OpenResult.UpdateViolation"/>.</summary>
    public string Violation { get; private set; } = "";

    /// <summary>Takes ownership of the first read keys.</summary>
    public void InstallRead(PacketKeys keys) => _read = keys;

    /// <summary>Takes ownership of the first write keys.</summary>
    public void InstallWrite(PacketKeys keys) => _write = keys;

    /// <summary>Counts a packet about to be sealed.</summary>
    public void OnSealed() => PacketsSealed++;

    /// <summary>
    /// Opens a payload in place. <paramref name="generation"/> is the read generation the packet was protected with.
    /// </summary>
    public OpenResult TryOpen(
        TimeSpan now, TimeSpan threeProbeTimeouts, bool phase, ulong packetNumber, ulong nextWriteNumber,
        ReadOnlySpan<byte> header, Span<byte> payload, out ulong generation)
    {
        // The caller has checked CanRead.
        var read = _read!;
        generation = ReadGeneration;
        if (phase == ((ReadGeneration & 1) != 0))
        {
            if (!read.TryOpen(packetNumber, header, payload))
                return OpenResult.Failed;
            RecordOpened(packetNumber);
            return OpenResult.Opened;
        }
        if (packetNumber < _readStart && _readHighest is not null)
        {
            if (_previousRead is null)
                return OpenResult.Failed;
            generation = ReadGeneration - 1;
            return _previousRead.TryOpen(packetNumber, header, payload) ? OpenResult.Opened : OpenResult.Failed;
        }
        return TryOpenNextPhase(now, threeProbeTimeouts, packetNumber, nextWriteNumber, header, payload, out generation);
    }

    /// <summary>
    /// Decrypts a multipath payload. Packet numbers are per path and cannot distinguish the previous phase from the next, so both keys are
    /// tried.
    /// </summary>
    public OpenResult TryOpenOnPath(
        TimeSpan previousExpiry, bool phase, uint path, ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> payload)
    {
        if (phase == ((ReadGeneration & 1) != 0))
        {
            if (!_read!.TryOpen(packetNumber, header, payload, path))   // CanRead was checked by the caller
                return OpenResult.Failed;
            RecordOpened(packetNumber);
            return OpenResult.Opened;
        }
        if (_previousRead is not null && TryOpenOrRestore(_previousRead, path, packetNumber, header, payload))
            return OpenResult.Opened;
        if (!NextRead.TryOpen(packetNumber, header, payload, path))
            return OpenResult.Failed;
        RotateRead(previousExpiry, packetNumber, nextWriteNumber: 0);
        return OpenResult.OpenedWithUpdate;
    }

    /// <summary>With multipath, records that the peer acknowledged a packet encrypted with the current keys.</summary>
    public void OnWritePhaseAcknowledged() => _writePhaseAcknowledged = true;

    /// <summary>Records that we sent an ACK frame whose largest packet number is <paramref name="largest"/>.</summary>
    public void OnAckSent(ulong largest)
    {
        if (largest >= _readStart)
            _readPhaseAcknowledged = true;
    }

    /// <summary>
    /// Records an ACK for packet number <paramref name="largest"/> that arrived in a packet of key generation
    /// <paramref name="generation"/>. Returns false if the peer used old keys to acknowledge a packet that was sent with new keys, which
    /// RFC 9001 §6.2 forbids.
    /// </summary>
    public bool OnAcknowledged(ulong largest, ulong generation)
    {
        if (WriteGeneration == 0 || largest < _writeStart)
            return true;
        _writePhaseAcknowledged = true;
        return generation >= WriteGeneration;
    }

    /// <summary>
    /// Updates the write keys if the previous update is complete in both directions. The caller must check that the handshake is confirmed.
    /// </summary>
    public bool TryUpdate(ulong nextWriteNumber)
    {
        var previousComplete = WriteGeneration == ReadGeneration && (WriteGeneration == 0 || _writePhaseAcknowledged)
            && _previousRead is null;
        if (_write is null || _read is null || !previousComplete)
            return false;
        RotateWrite(nextWriteNumber);
        return true;
    }

    public void DropPrevious()
    {
        _previousRead?.Dispose();
        _previousRead = null;
        PreviousExpiry = null;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _read?.Dispose();
        _nextRead?.Dispose();
        _write?.Dispose();
        DropPrevious();
        _read = _nextRead = _write = null;
    }

    /// <summary>Decrypts in place, and restores the ciphertext on failure.</summary>
    private static bool TryOpenOrRestore(PacketKeys keys, uint path, ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> payload)
    {
        var copy = ArrayPool<byte>.Shared.Rent(payload.Length);
        payload.CopyTo(copy);
        var isOpen = keys.TryOpen(packetNumber, header, payload, path);
        if (!isOpen)
            copy.AsSpan(0, payload.Length).CopyTo(payload);
        ArrayPool<byte>.Shared.Return(copy);
        return isOpen;
    }

    private OpenResult TryOpenNextPhase(
        TimeSpan now, TimeSpan threeProbeTimeouts, ulong packetNumber, ulong nextWriteNumber,
        ReadOnlySpan<byte> header, Span<byte> payload, out ulong generation)
    {
        generation = ReadGeneration + 1;
        byte[]? copy = null;
        if (_previousRead is not null)
        {
            // Failed decryption overwrites the payload, so keep a copy for the second attempt with the previous keys.
            copy = ArrayPool<byte>.Shared.Rent(payload.Length);
            payload.CopyTo(copy);
        }
        try
        {
            var aboveCurrent = _readHighest is not { } highest || packetNumber > highest;
            if (aboveCurrent && NextRead.TryOpen(packetNumber, header, payload))
            {
                // The rule against consecutive updates applies only if the peer started this update.
                var peerStarted = WriteGeneration == ReadGeneration;
                if (peerStarted && ReadGeneration > 0 && !_readPhaseAcknowledged)
                {
                    Violation = "second key update before the first was acknowledged";
                    return OpenResult.UpdateViolation;
                }
                RotateRead(now + threeProbeTimeouts, packetNumber, nextWriteNumber);
                return OpenResult.OpenedWithUpdate;
            }
            if (copy is null || !_previousRead!.TryOpen(packetNumber, header, copy.AsSpan(0, payload.Length)))
                return OpenResult.Failed;
            Violation = "old keys used after a key update";
            return OpenResult.UpdateViolation;
        }
        finally
        {
            if (copy is not null)
                ArrayPool<byte>.Shared.Return(copy);
        }
    }

    private void RotateRead(TimeSpan previousExpiry, ulong packetNumber, ulong nextWriteNumber)
    {
        DropPrevious();
        _previousRead = _read;
        PreviousExpiry = previousExpiry;
        _read = _nextRead;
        _nextRead = null;
        _openedInPhase = 0;
        ReadGeneration++;
        _readStart = packetNumber;
        _readHighest = packetNumber;
        _readPhaseAcknowledged = false;
        if (WriteGeneration < ReadGeneration)
            RotateWrite(nextWriteNumber);
    }

    private void RotateWrite(ulong nextWriteNumber)
    {
        var old = _write!;
        _write = old.NextGeneration();
        old.Dispose();
        WriteGeneration++;
        _writeStart = nextWriteNumber;
        _writePhaseAcknowledged = false;
        PacketsSealed = 0;
    }

    private PacketKeys NextRead => _nextRead ??= _read!.NextGeneration();   // CanRead was checked by the caller

    private void RecordOpened(ulong packetNumber)
    {
        if (_openedInPhase < PacketsBeforeDerivation && ++_openedInPhase == PacketsBeforeDerivation)
            _ = NextRead;
        if (packetNumber < _readStart)
            _readStart = packetNumber;
        if (_readHighest is not { } highest || packetNumber > highest)
            _readHighest = packetNumber;
    }
}
