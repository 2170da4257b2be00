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
/// immediately. If both sides start an update simultaneously, the keys advance only once.</para>
/// <para>The peer violates the protocol if it uses old keys for a packet numbered after the update, or if it starts a second update before we
/// have acknowledged a packet of the current phase. Old read keys are kept for three probe timeouts. Header protection keys never change.</para>
/// <para>After installing the keys, call <see cref="TryOpen"/> for each packet, <see cref="OnAckSent"/> and <see cref="OnAcknowledged"/> for
/// ACKs, <see cref="TryUpdate"/> when <see cref="NeedsUpdate"/> is true, and <see cref="DiscardPreviousKeys"/> at
/// <see cref="PreviousKeysExpireAt"/>. The caller counts authentication failures, across all encryption levels.</para>
/// </remarks>
/// <param name="updateAfterPackets">The packet count that triggers an update; 0 = shortly before the cipher suite's limit.</param>
internal sealed class OneRttKeys(ulong updateAfterPackets) : IDisposable
{
    /// <summary>An update starts this many packets before the confidentiality limit.</summary>
    private const ulong UpdateMargin = 10_000;

    /// <summary>
    /// The number of packets received in a key phase before the next read keys are derived. The delay saves short connections the
    /// derivation. The keys are still ready in time, because no known implementation updates its keys before the tenth packet.
    /// </summary>
    private const int PacketsBeforeDerivation = 8;

    private PacketKeys? _readKeys;
    private PacketKeys? _nextReadKeys;
    private PacketKeys? _previousReadKeys;
    private PacketKeys? _writeKeys;
    private ulong _lowestReadNumber = ulong.MaxValue;      // lowest number opened in the current read phase
    private ulong? _highestReadNumber;                    // highest number opened in the current read phase
    private int _packetsOpenedInPhase;
    private bool _readPhaseAcknowledged;            // we have sent an ACK for a packet of the current read phase
    private ulong _firstWritePacketNumber;                      // first number that may be sealed with the current write keys
    private bool _writePhaseAcknowledged;           // the peer has acknowledged a packet of the current write phase

    public bool CanRead => _readKeys is not null;

    public bool CanWrite => _writeKeys is not null;

    /// <summary>The number of updates of the peer's keys.</summary>
    public ulong ReadGeneration { get; private set; }

    /// <summary>The number of updates of our keys.</summary>
    public ulong WriteGeneration { get; private set; }

    /// <summary>The key-phase bit of packets we send.</summary>
    public bool WritePhase => (WriteGeneration & 1) != 0;

    /// <summary>The encryption keys. Requires <see cref="CanWrite"/>.</summary>
    public PacketKeys WriteKeys => _writeKeys ?? throw new InvalidOperationException("No 1-RTT write keys yet.");

    /// <summary>The header protection shared by all read generations. Requires <see cref="CanRead"/>.</summary>
    public HeaderProtection ReadHeaderProtection =>
        (_readKeys ?? throw new InvalidOperationException("No 1-RTT read keys yet.")).HeaderProtection;

    /// <summary>The number of authentication failures that the cipher suite tolerates.</summary>
    public ulong IntegrityLimit => _readKeys?.IntegrityLimit ?? ulong.MaxValue;

    /// <summary>The number of packets sealed (encrypted) with the current write keys.</summary>
    public ulong PacketsSealed { get; private set; }

    /// <summary>When the old read keys are to be dropped; null when there are none.</summary>
    public TimeSpan? PreviousKeysExpireAt { get; private set; }

    /// <summary>Whether the write keys have encrypted enough packets to require an update.</summary>
    public bool NeedsUpdate => _writeKeys is not null
        && PacketsSealed >= (updateAfterPackets != 0 ? updateAfterPackets : _writeKeys.ConfidentialityLimit - UpdateMargin);

    /// <summary>Whether the write keys have reached the confidentiality limit and must not be used again.</summary>
    public bool IsExhausted => _writeKeys is not null && PacketsSealed >= _writeKeys.ConfidentialityLimit;

    /// <summary>The reason for the last <see cref="OpenResult.UpdateViolation"/>.</summary>
    public string ViolationReason { get; private set; } = "";

    /// <summary>Takes ownership of the first read keys.</summary>
    public void InstallReadKeys(PacketKeys keys) => _readKeys = keys;

    /// <summary>Takes ownership of the first write keys.</summary>
    public void InstallWriteKeys(PacketKeys keys) => _writeKeys = keys;

    public void OnSealed() => PacketsSealed++;

    /// <summary>Opens a payload in place. <paramref name="generation"/> is the read generation the packet was protected with.</summary>
    public OpenResult TryOpen(
        TimeSpan now, TimeSpan threeProbeTimeouts, bool phase, ulong packetNumber, ulong nextWritePacketNumber,
        ReadOnlySpan<byte> header, Span<byte> payload, out ulong generation)
    {
        // The caller has checked CanRead.
        var readKeys = _readKeys!;
        generation = ReadGeneration;
        if (phase == ((ReadGeneration & 1) != 0))
        {
            if (!readKeys.TryOpen(packetNumber, header, payload))
                return OpenResult.Failed;
            RecordOpened(packetNumber);
            return OpenResult.Opened;
        }
        var isDelayedFromPreviousPhase = packetNumber < _lowestReadNumber && _highestReadNumber is not null;
        if (isDelayedFromPreviousPhase)
        {
            if (_previousReadKeys is null)
                return OpenResult.Failed;
            generation = ReadGeneration - 1;
            return _previousReadKeys.TryOpen(packetNumber, header, payload) ? OpenResult.Opened : OpenResult.Failed;
        }
        return TryOpenNextPhase(now, threeProbeTimeouts, packetNumber, nextWritePacketNumber, header, payload, out generation);
    }

    /// <summary>
    /// Decrypts a multipath payload. Packet numbers are per path and cannot distinguish the previous phase from the next, so both keys are
    /// tried.
    /// </summary>
    public OpenResult TryOpenMultipath(
        TimeSpan previousKeysExpireAt, bool phase, uint pathId, ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> payload)
    {
        if (phase == ((ReadGeneration & 1) != 0))
        {
            if (!_readKeys!.TryOpen(packetNumber, header, payload, pathId))   // CanRead was checked by the caller
                return OpenResult.Failed;
            RecordOpened(packetNumber);
            return OpenResult.Opened;
        }
        if (_previousReadKeys is not null && TryOpenOrRestore(_previousReadKeys, pathId, packetNumber, header, payload))
            return OpenResult.Opened;
        if (!NextReadKeys.TryOpen(packetNumber, header, payload, pathId))
            return OpenResult.Failed;

        // No single packet number marks the start of the new write phase, so the caller uses OnWritePhaseAcknowledged instead.
        RotateReadKeys(previousKeysExpireAt, packetNumber, nextWritePacketNumber: 0);
        return OpenResult.OpenedWithUpdate;
    }

    /// <summary>With multipath, records that the peer acknowledged a packet encrypted with the current keys.</summary>
    public void OnWritePhaseAcknowledged() => _writePhaseAcknowledged = true;

    /// <summary>Records that we sent an ACK frame whose largest packet number is <paramref name="largest"/>.</summary>
    public void OnAckSent(ulong largest)
    {
        if (largest >= _lowestReadNumber)
            _readPhaseAcknowledged = true;
    }

    /// <summary>
    /// Records an ACK for packet number <paramref name="largest"/> that arrived in a packet of key generation
    /// <paramref name="generation"/>. Returns false if the peer used old keys to acknowledge a packet that was sent with new keys, which
    /// RFC 9001 §6.2 forbids.
    /// </summary>
    public bool OnAcknowledged(ulong largest, ulong generation)
    {
        if (WriteGeneration == 0 || largest < _firstWritePacketNumber)
            return true;
        _writePhaseAcknowledged = true;
        return generation >= WriteGeneration;
    }

    /// <summary>
    /// Updates the write keys if the previous update is complete in both directions. The caller must check that the handshake is confirmed.
    /// </summary>
    public bool TryUpdate(ulong nextWritePacketNumber)
    {
        var previousComplete = WriteGeneration == ReadGeneration && (WriteGeneration == 0 || _writePhaseAcknowledged)
            && _previousReadKeys is null;
        if (_writeKeys is null || _readKeys is null || !previousComplete)
            return false;
        RotateWriteKeys(nextWritePacketNumber);
        return true;
    }

    public void DiscardPreviousKeys()
    {
        _previousReadKeys?.Dispose();
        _previousReadKeys = null;
        PreviousKeysExpireAt = null;
    }

    public void Dispose()
    {
        _readKeys?.Dispose();
        _nextReadKeys?.Dispose();
        _writeKeys?.Dispose();
        DiscardPreviousKeys();
        _readKeys = _nextReadKeys = _writeKeys = null;
    }

    /// <summary>Decrypts in place, and restores the ciphertext on failure.</summary>
    private static bool TryOpenOrRestore(PacketKeys keys, uint pathId, ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> payload)
    {
        var copy = ArrayPool<byte>.Shared.Rent(payload.Length);
        payload.CopyTo(copy);
        var isDecrypted = keys.TryOpen(packetNumber, header, payload, pathId);
        if (!isDecrypted)
            copy.AsSpan(0, payload.Length).CopyTo(payload);
        ArrayPool<byte>.Shared.Return(copy);
        return isDecrypted;
    }

    private OpenResult TryOpenNextPhase(
        TimeSpan now, TimeSpan threeProbeTimeouts, ulong packetNumber, ulong nextWritePacketNumber,
        ReadOnlySpan<byte> header, Span<byte> payload, out ulong generation)
    {
        generation = ReadGeneration + 1;
        var aboveCurrent = _highestReadNumber is not { } highest || packetNumber > highest;
        // Failed decryption overwrites the payload, so keep a copy for the second attempt with the previous keys.
        var isOpenedWithNextKeys = aboveCurrent && (_previousReadKeys is null
            ? NextReadKeys.TryOpen(packetNumber, header, payload)
            : TryOpenOrRestore(NextReadKeys, pathId: 0, packetNumber, header, payload));
        if (isOpenedWithNextKeys)
        {
            // The rule against consecutive updates applies only if the peer started this update.
            var peerStarted = WriteGeneration == ReadGeneration;
            if (peerStarted && ReadGeneration > 0 && !_readPhaseAcknowledged)
            {
                ViolationReason = "second key update before the first was acknowledged";
                return OpenResult.UpdateViolation;
            }
            RotateReadKeys(now + threeProbeTimeouts, packetNumber, nextWritePacketNumber);
            return OpenResult.OpenedWithUpdate;
        }
        if (_previousReadKeys is null || !_previousReadKeys.TryOpen(packetNumber, header, payload))
            return OpenResult.Failed;
        ViolationReason = "old keys used after a key update";
        return OpenResult.UpdateViolation;
    }

    private void RotateReadKeys(TimeSpan previousKeysExpireAt, ulong packetNumber, ulong nextWritePacketNumber)
    {
        DiscardPreviousKeys();
        _previousReadKeys = _readKeys;
        PreviousKeysExpireAt = previousKeysExpireAt;
        _readKeys = _nextReadKeys;
        _nextReadKeys = null;
        _packetsOpenedInPhase = 0;
        ReadGeneration++;
        _lowestReadNumber = packetNumber;
        _highestReadNumber = packetNumber;
        _readPhaseAcknowledged = false;
        if (WriteGeneration < ReadGeneration)
            RotateWriteKeys(nextWritePacketNumber);
    }

    private void RotateWriteKeys(ulong nextWritePacketNumber)
    {
        var oldKeys = _writeKeys!;
        _writeKeys = oldKeys.DeriveNextGeneration();
        oldKeys.Dispose();
        WriteGeneration++;
        _firstWritePacketNumber = nextWritePacketNumber;
        _writePhaseAcknowledged = false;
        PacketsSealed = 0;
    }

    private PacketKeys NextReadKeys => _nextReadKeys ??= _readKeys!.DeriveNextGeneration();   // CanRead was checked by the caller

    private void RecordOpened(ulong packetNumber)
    {
        if (_packetsOpenedInPhase < PacketsBeforeDerivation)
        {
            _packetsOpenedInPhase++;
            if (_packetsOpenedInPhase == PacketsBeforeDerivation)
                _ = NextReadKeys; // the getter derives the keys
        }
        if (packetNumber < _lowestReadNumber)
            _lowestReadNumber = packetNumber;
        if (_highestReadNumber is not { } highest || packetNumber > highest)
            _highestReadNumber = packetNumber;
    }
}
