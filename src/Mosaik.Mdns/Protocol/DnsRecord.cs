namespace Mosaik.Mdns.Protocol;

/// <summary>
/// A DNS resource record. The record's data is referenced by offset instead of copied, because it may contain compressed names that point
/// to other parts of the message.
/// </summary>
/// <param name="Name">The owner name, as dot-separated labels.</param>
/// <param name="Type">The record type, which may be one that <see cref="DnsType"/> does not list.</param>
/// <param name="Class">The record class. 1 means Internet (IN).</param>
/// <param name="TimeToLive">The time to live, in seconds.</param>
/// <param name="DataStart">The offset of the data in the message.</param>
/// <param name="DataLength">The length of the data in bytes.</param>
internal readonly record struct DnsRecord(string Name, ushort Type, ushort Class, uint TimeToLive, int DataStart, int DataLength);
