using System.Buffers.Binary;
using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

// Validates a ClientHello, negotiates the parameters, and responds. A failed check rejects the hello by calling Fail, which records the alert
// and returns false. See docs/protocol/quic.md#refused-handshakes.
internal sealed partial class TlsServerHandshake
{
    private bool HandleClientHello(ReadOnlySpan<byte> message)
    {
        if (!ClientHello.TryParse(message[TlsConstants.HeaderLength..], out var hello))
            return Fail(TlsAlert.DecodeError, "malformed ClientHello");
        if (TlsExtensions.Validate(hello.Extensions) is { } alert)
            return Fail(alert, "malformed or repeated extensions in ClientHello");
        if (!hello.SessionId.IsEmpty)
            return Fail(QuicError.ProtocolViolation, "ClientHello with a legacy session id");
        if (!hello.CompressionMethods.SequenceEqual((ReadOnlySpan<byte>)[0]))
            return Fail(TlsAlert.IllegalParameter, "ClientHello with compression");
        if (_state == State.SecondClientHello && !IsValidSecondHello(hello))
            return Fail(TlsAlert.IllegalParameter, "the second ClientHello differs from the first");
        if (!CheckVersion(hello.Extensions)
            || !TryGetRequiredExtension(hello, ExtensionType.SupportedGroups, out var groupList)
            || !TryGetRequiredExtension(hello, ExtensionType.KeyShare, out var shares)
            || !TryGetRequiredExtension(hello, ExtensionType.SignatureAlgorithms, out var schemeList)
            || !TryGetRequiredExtension(hello, ExtensionType.QuicTransportParameters, out var parameters)
            || !CheckPreSharedKey(hello.Extensions))
        {
            return false;
        }
        if (!ClientHello.TryReadUInt16List(groupList, out var groups) || !ClientHello.TryReadUInt16List(schemeList, out var schemes))
            return Fail(TlsAlert.DecodeError, "malformed list in ClientHello");

        // Negotiate the cipher suite, signature scheme, certificate types, application protocol and key exchange group.
        if (!TrySelectSuite(hello.CipherSuites))
            return Fail(TlsAlert.HandshakeFailure, "no common cipher suite");
        if (!ClientHello.Contains(schemes, _settings.Certificate?.Scheme ?? TlsConstants.Ed25519Scheme))
        {
            var signatures = UsesRawPublicKeys ? "Ed25519 signatures" : "signatures of our certificate";
            return Fail(TlsAlert.HandshakeFailure, $"the client does not accept {signatures}");
        }
        foreach (var type in CertificateTypeExtensions) // empty unless the server uses raw public keys
        {
            if (!CheckCertificateType(hello.Extensions, type))
                return false;
        }
        if (!TrySelectAlpn(hello.Extensions, out var alpn) || !TrySelectKeyShare(groups, shares, out var group, out var share))
            return false;
        if (TlsExtensions.TryFind(hello.Extensions, ExtensionType.ServerName, out var name))
            ServerName = ReadServerName(name);
        hello.Random.CopyTo(ClientRandom);

        // Request a key share for the selected group if the client sent none. Otherwise send ServerHello through Finished.
        if (share.IsEmpty)
            return SendHelloRetryRequest(message, group);
        if (!Transcript.IsHashSelected)
            Transcript.SelectHash(CipherSuite);
        Transcript.Append(message);
        ReportTransportParameters(parameters);
        using var exchange = CreateKeyExchange(group);
        return SendFlight(exchange, share, alpn);
    }

    // After HelloRetryRequest, the client must repeat its hello with a different key share.
    private bool IsValidSecondHello(ClientHello second) =>
        ClientHello.TryParse(_firstHello.AsSpan(TlsConstants.HeaderLength), out var first)
        && first.IsValidSecondHello(second);

    private bool TryGetRequiredExtension(ClientHello hello, ushort type, out ReadOnlySpan<byte> data) =>
        TlsExtensions.TryFind(hello.Extensions, type, out data)
        || Fail(TlsAlert.MissingExtension, $"ClientHello without extension {type}");

    private bool CheckVersion(ReadOnlySpan<byte> extensions)
    {
        if (!TlsExtensions.TryFind(extensions, ExtensionType.SupportedVersions, out var data))
            return Fail(TlsAlert.ProtocolVersion, "ClientHello without supported_versions");
        var reader = new TlsReader(data);
        if (!reader.TryReadVector8(out var versions)
            || !reader.IsEmpty
            || versions.Length < 2
            || versions.Length % 2 != 0)
        {
            return Fail(TlsAlert.DecodeError, "malformed supported_versions");
        }
        return ClientHello.Contains(versions, TlsConstants.Tls13)
            || Fail(TlsAlert.ProtocolVersion, "the client does not offer TLS 1.3");
    }

    // The content of pre_shared_key is ignored, but it must be the last extension (RFC 8446 §4.2.11).
    private bool CheckPreSharedKey(ReadOnlySpan<byte> block)
    {
        var hasSeenPreSharedKey = false;
        var extensions = new TlsExtensions(block);
        while (extensions.TryReadNext(out var type, out _))
        {
            if (hasSeenPreSharedKey)
                return Fail(TlsAlert.IllegalParameter, "pre_shared_key is not the last extension");
            hasSeenPreSharedKey = type == ExtensionType.PreSharedKey;
        }
        return true;
    }

    // Uses the client's order of preference.
    private bool TrySelectSuite(ReadOnlySpan<byte> offered)
    {
        for (var i = 0; i < offered.Length; i += 2)
        {
            var suite = (CipherSuite)BinaryPrimitives.ReadUInt16BigEndian(offered[i..]);
            if (!_settings.CipherSuites.Contains(suite))
                continue;
            CipherSuite = suite;
            return true;
        }
        return false;
    }

    private bool CheckCertificateType(ReadOnlySpan<byte> extensions, ushort type)
    {
        if (!TlsExtensions.TryFind(extensions, type, out var data))
            return Fail(TlsAlert.UnsupportedCertificate, $"ClientHello without extension {type}");
        var reader = new TlsReader(data);
        if (!reader.TryReadVector8(out var types) || types.IsEmpty || !reader.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed certificate types");
        return types.Contains(TlsConstants.RawPublicKeyType)
            || Fail(TlsAlert.UnsupportedCertificate, "the client does not offer raw public keys");
    }

    // Selects the server's most preferred protocol that the client offers.
    private bool TrySelectAlpn(ReadOnlySpan<byte> extensions, out ReadOnlySpan<byte> selectedProtocol)
    {
        selectedProtocol = default;
        if (!TlsExtensions.TryFind(extensions, ExtensionType.Alpn, out var data))
            return Fail(TlsAlert.NoApplicationProtocol, "ClientHello without ALPN");
        var outer = new TlsReader(data);
        if (!outer.TryReadVector16(out var list) || list.IsEmpty || !outer.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed ALPN");
        Span<byte> encoded = stackalloc byte[byte.MaxValue];
        var bestIndex = int.MaxValue;
        var reader = new TlsReader(list);
        while (!reader.IsEmpty)
        {
            if (!reader.TryReadVector8(out var offered) || offered.IsEmpty)
                return Fail(TlsAlert.DecodeError, "malformed ALPN");
            for (var i = 0; i < _settings.Alpn.Count && i < bestIndex; i++)
            {
                var length = Encoding.UTF8.GetBytes(_settings.Alpn[i], encoded);
                if (!offered.SequenceEqual(encoded[..length]))
                    continue;
                bestIndex = i;
                selectedProtocol = offered;
            }
        }
        if (bestIndex == int.MaxValue)
            return Fail(TlsAlert.NoApplicationProtocol, "no common application protocol");
        Alpn = _settings.Alpn[bestIndex];
        return true;
    }

    // Selects the server's most preferred group for which the client sent a key share. If there is none, selects the first group that both
    // sides support, to be requested in a HelloRetryRequest.
    private bool TrySelectKeyShare(
        ReadOnlySpan<byte> clientGroups,
        ReadOnlySpan<byte> shares,
        out NamedGroup group,
        out ReadOnlySpan<byte> share)
    {
        group = default;
        share = default;
        NamedGroup? commonGroup = null;
        foreach (var candidate in _settings.Groups)
        {
            if (!ClientHello.TryReadKeyShare(shares, candidate, out var candidateShare, out var occurrences, out var totalShareCount))
                return Fail(TlsAlert.DecodeError, "malformed key share");
            var isListed = ClientHello.Contains(clientGroups, (ushort)candidate);
            if (occurrences > 1 || (occurrences == 1 && !isListed))
                return Fail(TlsAlert.IllegalParameter, "duplicate key share, or key share for an unlisted group");
            var isOnlyShare = occurrences == 1 && totalShareCount == 1;
            if (_state == State.SecondClientHello && candidate == _retryGroup && !isOnlyShare)
                return Fail(TlsAlert.IllegalParameter, "the second ClientHello must contain only the requested key share");
            if (!isListed)
                continue;
            commonGroup ??= candidate;
            if (!candidateShare.IsEmpty && share.IsEmpty)
            {
                group = candidate;
                share = candidateShare;
            }
        }
        if (commonGroup is not { } first)
            return Fail(TlsAlert.HandshakeFailure, "no common key-exchange group");
        if (share.IsEmpty)
            group = first;
        return true;
    }
}
