using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Mosaik.Primitives;

/// <summary>
/// One address of a node: a relay, a UDP address, or an address of a transport that only another implementation
/// supports.
/// </summary>
/// <remarks>
/// Relays sort before IP addresses, and IP addresses before custom addresses. Relays are ordered by URL. IP addresses
/// are ordered by family (IPv4 first), address and port.
/// </remarks>
public abstract record TransportAddress
{
    private protected TransportAddress()
    {
    }

    /// <summary>The variant index on the wire, which is also the primary sort key.</summary>
    internal abstract int Kind { get; }

    /// <summary>The order in which addresses are serialized.</summary>
    internal static IComparer<TransportAddress> WireOrder { get; } = Comparer<TransportAddress>.Create(static (x, y) =>
        x.Kind != y.Kind ? x.Kind.CompareTo(y.Kind) : x.CompareToSameKind(y));

    private protected abstract int CompareToSameKind(TransportAddress other);

    /// <summary>Parses <c>https://…/</c> and <c>http://…/</c> as relays and <c>ip:port</c> as UDP addresses.</summary>
    /// <param name="text">The string.</param>
    /// <returns>The address.</returns>
    /// <exception cref="FormatException">The string is neither a relay URL nor an IP address with a port.</exception>
    public static TransportAddress Parse(string text) => TryParse(text, out var address)
        ? address
        : throw new FormatException($"\"{SettingText.Visible(text)}\" is neither a canonical relay URL nor an address with a port.");

    /// <summary>Tries to parse a relay URL or an IP address with a port.</summary>
    /// <param name="text">The string.</param>
    /// <param name="address">The address.</param>
    /// <returns>True if the string was parsed.</returns>
    public static bool TryParse(string text, [NotNullWhen(true)] out TransportAddress? address)
    {
        ArgumentNullException.ThrowIfNull(text);

        address = null;
        if (text.Length > SettingText.MaxLength)
            return false;
        if (RelayUrl.IsCanonical(text))
            address = new Relay(text);
        else if (IPEndPoint.TryParse(text, out var endPoint) && endPoint.Port != 0) // a missing port parses as 0
            address = new Ip(endPoint);
        return address is not null;
    }

    /// <summary>The address of a relay server.</summary>
    /// <param name="Url">
    /// The relay's URL, which is compared as an exact string. Only URLs in canonical form are published.
    /// </param>
    public sealed record Relay(string Url) : TransportAddress
    {
        internal override int Kind => 0;

        private protected override int CompareToSameKind(TransportAddress other) =>
            Utf8Order.Compare(Url, ((Relay)other).Url);

        /// <inheritdoc/>
        public override string ToString() => Url;
    }

    /// <summary>A UDP address.</summary>
    /// <param name="Address">
    /// The IP address. The scope id of an IPv6 address is used locally for connecting, and is not sent to peers.
    /// </param>
    /// <param name="Port">The port, 0–65535.</param>
    public sealed record Ip(IPAddress Address, int Port) : TransportAddress
    {
        /// <summary>Creates a UDP address from an <see cref="IPEndPoint"/>.</summary>
        /// <param name="endPoint">The end point, which is copied.</param>
        public Ip(IPEndPoint endPoint)
            : this((endPoint ?? throw new ArgumentNullException(nameof(endPoint))).Address, endPoint.Port)
        {
        }

        internal override int Kind => 1;

        /// <summary>Converts the address to an <see cref="IPEndPoint"/>.</summary>
        /// <returns>A new end point.</returns>
        public IPEndPoint ToEndPoint() => new(Address, Port);

        private protected override int CompareToSameKind(TransportAddress other)
        {
            var ip = (Ip)other;
            var isIPv4 = Address.AddressFamily == AddressFamily.InterNetwork;
            var isOtherIPv4 = ip.Address.AddressFamily == AddressFamily.InterNetwork;
            if (isIPv4 != isOtherIPv4)
                return isIPv4 ? -1 : 1;
            Span<byte> x = stackalloc byte[16], y = stackalloc byte[16];
            Address.TryWriteBytes(x, out var length);
            ip.Address.TryWriteBytes(y, out _);
            var order = x[..length].SequenceCompareTo(y[..length]);
            if (order == 0)
                order = Port.CompareTo(ip.Port);
            return order != 0 || isIPv4 ? order : Address.ScopeId.CompareTo(ip.Address.ScopeId);
        }

        /// <inheritdoc/>
        public override string ToString() => ToEndPoint().ToString();
    }

    /// <summary>
    /// An address for a transport that only other implementations support. This node stores and forwards its peers' custom addresses, but
    /// never connects to them and has none itself.
    /// </summary>
    public sealed record Custom : TransportAddress
    {
        /// <summary>The size of the fixed-length ("inline") wire encoding that is used for short addresses, in bytes.</summary>
        internal const int InlineCapacity = 30;

        // For an inline address, this includes the unused padding bytes, so that re-encoding produces identical output.
        private readonly byte[] _raw;
        private readonly int _size;

        internal Custom(ulong transport, bool isInline, ReadOnlySpan<byte> raw, int size)
        {
            Transport = transport;
            IsInline = isInline;
            _raw = raw.ToArray();
            _size = size;
        }

        internal override int Kind => 2;

        /// <summary>The id of the foreign transport.</summary>
        public ulong Transport { get; }

        /// <summary>The bytes of the address.</summary>
        public ReadOnlyMemory<byte> Data => _raw.AsMemory(0, _size);

        internal bool IsInline { get; }

        internal ReadOnlySpan<byte> Raw => _raw;

        /// <inheritdoc/>
        public bool Equals(Custom? other) => other is not null && CompareToSameKind(other) == 0;

        /// <inheritdoc/>
        public override int GetHashCode()
        {
            var hash = default(HashCode);
            hash.Add(Transport);
            hash.AddBytes(_raw);
            return hash.ToHashCode();
        }

        private protected override int CompareToSameKind(TransportAddress other)
        {
            var custom = (Custom)other;
            var order = Transport.CompareTo(custom.Transport);
            if (order == 0)
                order = custom.IsInline.CompareTo(IsInline); // inline first
            if (order == 0 && IsInline)
                order = _size.CompareTo(custom._size);
            return order != 0 ? order : _raw.AsSpan().SequenceCompareTo(custom._raw);
        }

        /// <inheritdoc/>
        public override string ToString() => string.Create(
            CultureInfo.InvariantCulture, $"custom id={Transport} data={Convert.ToHexStringLower(Data.Span)}");
    }
}
