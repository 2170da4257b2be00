using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Mosaik.AspNetCore.Caching;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>Normalizes the names of connections, groups and users, which may come from end users.</summary>
internal static class HubNames
{
    private const int MaxLength = 32 * 1024;

    /// <summary>Replaces a name with its digest if it is too long or has an unpaired surrogate, which UTF-8 cannot encode.</summary>
    /// <remarks>The prefix U+FFFF is a Unicode noncharacter, which sets digests apart from ordinary names.</remarks>
    public static string Normalize(string name) => name.Length <= MaxLength && CacheText.IsWellFormed(name)
        ? name
        : "\uFFFF" + Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan())));

    /// <summary>Returns the broadcast topic for a normalized connection, group or user name.</summary>
    public static Topic GetTopic(HubDatumKind kind, string name) => Topic.FromName((byte)kind, name);
}
