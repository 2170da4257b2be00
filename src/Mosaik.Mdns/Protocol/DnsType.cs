namespace Mosaik.Mdns.Protocol;

/// <summary>Constants for DNS record types (RFC 1035 §3.2.2, RFC 3596, RFC 2782) and for the Internet record class.</summary>
internal static class DnsType
{
    public const ushort A = 1;
    public const ushort Ptr = 12;
    public const ushort Txt = 16;
    public const ushort Aaaa = 28;
    public const ushort Srv = 33;

    /// <summary>
    /// The Internet class (IN). mDNS defines the top bit of the class field as a flag. The flag is never set here, because peers ignore
    /// records that have the flag.
    /// </summary>
    public const ushort Internet = 1;
}
