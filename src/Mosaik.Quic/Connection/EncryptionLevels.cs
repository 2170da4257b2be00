using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

internal enum DecryptionResult
{
    Decrypted,

    /// <summary>The keys for the packet's level are not available yet or were discarded.</summary>
    NoKeys,

    /// <summary>The packet is too short.</summary>
    HeaderInvalid,

    /// <summary>Authentication failed.</summary>
    Failed,

    /// <summary>Authentication failed and the AEAD integrity limit was reached (RFC 9001 §6.6).</summary>
    IntegrityLimitReached,

    /// <summary>The packet is authentic but violates a key update rule; see <see cref="OneRttKeys.ViolationReason"/>.</summary>
    UpdateViolation,
}

/// <summary>Installs, uses and discards the keys of a connection's three encryption levels (RFC 9001 §4.9, §5, §6).</summary>
internal sealed class EncryptionLevels
{
    private readonly EncryptionLevelState[] _levels;
    private readonly LossDetector _lossDetector;
    private readonly ConnectionTrace? _trace;
    private readonly bool _isClient;
    private ulong _decryptionFailures;

    public EncryptionLevels(ConnectionSettings settings, bool isClient, LossDetector loss, ConnectionTrace? trace)
    {
        _isClient = isClient;
        _lossDetector = loss;
        _trace = trace;
        ApplicationLevel = new EncryptionLevelState(EncryptionLevel.OneRtt, loss[PacketSpaceId.Application], new CryptoStream(settings.Buffers));
        _levels =
        [
            new EncryptionLevelState(EncryptionLevel.Initial, loss[PacketSpaceId.Initial], new CryptoStream(settings.Buffers)),
            new EncryptionLevelState(EncryptionLevel.Handshake, loss[PacketSpaceId.Handshake], new CryptoStream(settings.Buffers)),
            ApplicationLevel,
        ];
        OneRtt = new OneRttKeys(settings.TestOptions.KeyUpdateAfterPackets);
    }

    /// <summary>The 1-RTT level of the active path, which carries the application data.</summary>
    public EncryptionLevelState ApplicationLevel { get; private set; }

    /// <summary>Whether 1-RTT packets arrive on several paths, each with its own packet number space.</summary>
    public bool HasMultiplePaths { get; set; }

    /// <summary>The 1-RTT keys, which all paths share.</summary>
    public OneRttKeys OneRtt { get; }

    /// <summary>The levels, in the order in which packets are coalesced.</summary>
    public ReadOnlySpan<EncryptionLevelState> All => _levels;

    public bool HasPendingHandshakeData =>
        this[EncryptionLevel.Initial].Crypto.HasPendingFrames || this[EncryptionLevel.Handshake].Crypto.HasPendingFrames;

    public EncryptionLevelState this[EncryptionLevel level] => _levels[(int)level];

    /// <summary>Switches to the 1-RTT level of a new active path.</summary>
    public void SetApplicationLevel(EncryptionLevelState application) => _levels[(int)EncryptionLevel.OneRtt] = ApplicationLevel = application;

    public bool HasWriteKeys(EncryptionLevelState state) => state.Level == EncryptionLevel.OneRtt ? OneRtt.CanWrite : state.WriteKeys is not null;

    /// <summary>Whether the previous level has unread CRYPTO data, which is an error when new keys arrive (RFC 9001 §4.1.3).</summary>
    public bool HasUnreadDataAtPreviousLevel(EncryptionLevel level) => level != EncryptionLevel.Initial && this[level - 1].Crypto.HasUnreadData;

    /// <summary>Derives the Initial keys from <paramref name="id"/> and installs them (RFC 9001 §5.2).</summary>
    public void InstallInitialKeys(in ConnectionId id) => InstallInitialKeys(InitialKeys.Derive(id.ToArray()));

    /// <summary>Takes ownership of the Initial keys.</summary>
    public void InstallInitialKeys((PacketKeys Client, PacketKeys Server) keys)
    {
        var initial = this[EncryptionLevel.Initial];
        initial.ReleaseKeys();
        (initial.WriteKeys, initial.ReadKeys) = _isClient ? keys : (keys.Server, keys.Client);
    }

    /// <summary>Takes ownership of a level's encryption keys.</summary>
    public void InstallWriteKeys(TimeSpan now, EncryptionLevel level, PacketKeys keys)
    {
        if (level == EncryptionLevel.OneRtt)
            OneRtt.InstallWriteKeys(keys);
        else
            this[level].WriteKeys = keys;
        if (level == EncryptionLevel.Handshake)
            _lossDetector.HasHandshakeKeys = true;
        _trace?.OnKeyUpdated(now, level, write: true, generation: 0);
    }

    /// <summary>Takes ownership of a level's decryption keys.</summary>
    public void InstallReadKeys(TimeSpan now, EncryptionLevel level, PacketKeys keys)
    {
        if (level == EncryptionLevel.OneRtt)
            OneRtt.InstallReadKeys(keys);
        else
            this[level].ReadKeys = keys;
        _trace?.OnKeyUpdated(now, level, write: false, generation: 0);
    }

    /// <summary>Decrypts a packet in place and sets its number and payload.</summary>
    /// <param name="packet">The packet, with its header, level and path set.</param>
    /// <param name="isHandshakeComplete">1-RTT packets are decrypted only if this is true (RFC 9001 §5.7).</param>
    public DecryptionResult Decrypt(ref IncomingPacket packet, bool isHandshakeComplete)
    {
        var state = this[packet.Level];
        var isApplication = packet.Level == EncryptionLevel.OneRtt;
        if (isApplication && (!isHandshakeComplete || !OneRtt.CanRead))
            return DecryptionResult.NoKeys;
        var protection = isApplication ? OneRtt.ReadHeaderProtection : state.ReadKeys?.HeaderProtection;
        if (protection is null)
            return DecryptionResult.NoKeys;
        var bytes = packet.Bytes;
        var numberOffset = packet.Header.PacketNumberOffset - packet.Header.Start;
        if (!PacketProtection.TryRemoveHeaderProtection(protection, bytes, numberOffset, out var numberLength, out var truncated))
            return DecryptionResult.HeaderInvalid;
        packet.Number = PacketNumber.Decode(truncated, numberLength, packet.Space.Received.Largest);
        packet.KeyGeneration = 0;
        var header = bytes[..(numberOffset + numberLength)];
        var payload = bytes[(numberOffset + numberLength)..];
        var phase = PacketHeader.GetKeyPhase(bytes[0]);
        OpenResult result; // to "open" is the AEAD term for authenticating and decrypting
        if (!isApplication)
        {
            result = state.ReadKeys!.TryOpen(packet.Number, header, payload) ? OpenResult.Opened : OpenResult.Failed;   // null-checked above
        }
        else if (HasMultiplePaths)
        {
            var previousKeysExpireAt = packet.Now + _lossDetector.ThreeProbeTimeouts;
            result = OneRtt.TryOpenMultipath(previousKeysExpireAt, phase, packet.ArrivalPath.Id, packet.Number, header, payload);
        }
        else
        {
            result = OneRtt.TryOpen(
                packet.Now, _lossDetector.ThreeProbeTimeouts, phase, packet.Number, state.Space.NextPacketNumber,
                header, payload, out packet.KeyGeneration);
        }
        switch (result)
        {
            case OpenResult.Failed:
                _decryptionFailures++;
                var isLimitReached = isApplication && _decryptionFailures >= OneRtt.IntegrityLimit;
                return isLimitReached ? DecryptionResult.IntegrityLimitReached : DecryptionResult.Failed;
            case OpenResult.UpdateViolation:
                return DecryptionResult.UpdateViolation;
            case OpenResult.OpenedWithUpdate:
                _trace?.OnKeyUpdated(packet.Now, packet.Level, write: false, OneRtt.ReadGeneration);
                break;
        }
        packet.Payload = payload[..^PacketProtection.TagLength];
        return DecryptionResult.Decrypted;
    }

    /// <summary>Updates the 1-RTT keys when they approach their usage limit. Returns false if they are exhausted.</summary>
    public bool TryRefreshKeys(TimeSpan now)
    {
        if (!OneRtt.NeedsUpdate)
            return true;
        if (_lossDetector.IsHandshakeConfirmed && OneRtt.TryUpdate(ApplicationLevel.Space.NextPacketNumber))
            _trace?.OnKeyUpdated(now, EncryptionLevel.OneRtt, write: true, OneRtt.WriteGeneration);
        return !OneRtt.IsExhausted;
    }

    /// <summary>Discards a level's keys and recovery state.</summary>
    public void Discard(TimeSpan now, EncryptionLevel level)
    {
        var state = this[level];
        if (state.IsDiscarded)
            return;
        state.Discard();
        _lossDetector.DiscardSpace(now, state.Space.Id);
        _trace?.OnKeyDiscarded(now, level);
    }

    /// <summary>Releases all keys and buffers after the connection has closed.</summary>
    public void Release()
    {
        foreach (var state in _levels)
        {
            state.Discard();
            state.Space.Sent.Clear();
        }
        OneRtt.Dispose();
    }
}
