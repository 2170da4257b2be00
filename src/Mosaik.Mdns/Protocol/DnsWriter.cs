using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;

namespace Mosaik.Mdns.Protocol;

/// <summary>Writes a DNS message, compressing repeated names and name suffixes (RFC 1035 §4.1.4).</summary>
internal sealed class DnsWriter
{
    private const int PointerBits = 0xc000; // mark two bytes as the offset of an earlier name
    private const int MaxPointer = 0x3fff;

    private readonly List<byte> _bytes = [];
    private readonly Dictionary<string, int> _nameOffsets = new(StringComparer.Ordinal);

    public int Length => _bytes.Count;

    /// <summary>Writes the 12-byte header. The message id is 0, as is usual in mDNS and in DHT records.</summary>
    public void WriteHeader(ushort flags, int questionCount, int answerCount, int additionalCount)
    {
        foreach (var number in (ReadOnlySpan<int>)[0, flags, questionCount, answerCount, 0, additionalCount])
            WriteUInt16((ushort)number);
    }

    public void WriteUInt16(ushort value)
    {
        _bytes.Add((byte)(value >> 8));
        _bytes.Add((byte)value);
    }

    public void WriteBytes(ReadOnlySpan<byte> bytes) => _bytes.AddRange(bytes);

    /// <summary>Writes a name.</summary>
    /// <param name="name">Dot-separated labels of at most 63 bytes each.</param>
    /// <param name="uncompressed">Disables compression for this name. Later names may still point to it.</param>
    public void WriteName(string name, bool uncompressed = false)
    {
        for (var suffix = name; suffix.Length > 0;)
        {
            if (!uncompressed && _nameOffsets.TryGetValue(suffix, out var offset))
            {
                WriteUInt16((ushort)(PointerBits | offset));
                return;
            }

            if (Length <= MaxPointer)
                _nameOffsets.TryAdd(suffix, Length);
            var dot = suffix.IndexOf('.', StringComparison.Ordinal);
            var label = dot < 0 ? suffix : suffix[..dot];
            _bytes.Add((byte)label.Length);
            WriteBytes(Encoding.Latin1.GetBytes(label));
            suffix = dot < 0 ? "" : suffix[(dot + 1)..];
        }

        _bytes.Add(0);
    }

    /// <summary>Writes a resource record of class IN. <paramref name="writeData"/> writes the data, whose length is filled in later.</summary>
    public void WriteRecord(string name, ushort type, uint ttlSeconds, Action<DnsWriter> writeData)
    {
        WriteName(name);
        WriteUInt16(type);
        WriteUInt16(DnsType.Internet);
        WriteUInt16((ushort)(ttlSeconds >> 16));
        WriteUInt16((ushort)ttlSeconds);
        WriteUInt16(0);
        var start = Length;
        writeData(this);
        BinaryPrimitives.WriteUInt16BigEndian(CollectionsMarshal.AsSpan(_bytes)[(start - 2)..], (ushort)(Length - start));
    }

    /// <summary>Writes the data of a TXT record as length-prefixed strings.</summary>
    public void WriteTxtStrings(IEnumerable<string> strings)
    {
        foreach (var text in strings)
        {
            var bytes = Encoding.UTF8.GetBytes(text);
            _bytes.Add((byte)bytes.Length);
            WriteBytes(bytes);
        }
    }

    public byte[] ToArray() => [.. _bytes];
}
