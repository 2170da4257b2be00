namespace Mosaik.Mdns.Protocol;

/// <summary>Types of records (RFC 1035 §3.2.2, RFC 3596, RFC 2782), and the one class that is used.</summary>
internal static class DnsType
{
    public const ushort A = 1;
    public const ushort Ptr = 12;
    public const ushort Txt = 16;
    public const ushort Aaaa = 28;
    public const ushort Srv = 33;

    /// <summary>
    /// The class IN. mDNS defines the top bit of the class as a flag, but peers do not support it and skip records that set it.
    /// </summary>
    public const ushort Internet = 1;
}
