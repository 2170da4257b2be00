using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Writes a value, and subtracts the most bytes that its parts can have in JSON from <paramref name="room"/>.</summary>
/// <returns>False if only JSON may decide what becomes of the value.</returns>
internal delegate bool BinaryWrite<in T>(ref PostcardWriter writer, ref long room, T value);

/// <summary>Reads a value. The result is meaningless if the reader has failed.</summary>
internal delegate T BinaryRead<out T>(ref PostcardReader reader);

/// <summary>Converts a value that this process has written into its JSON, without running code of the application.</summary>
internal delegate void BinaryConvert(ref PostcardReader reader, Utf8JsonWriter json);

/// <summary>The binary form of one type's JSON (docs/protocol/layouts.md#the-binary-form).</summary>
/// <param name="Hash">Identifies the form. Types with one hash read each other's values as they would through JSON.</param>
/// <param name="Depth">An upper bound for the nesting of the JSON.</param>
/// <param name="Write">The type's <see cref="BinaryWrite{T}"/>.</param>
/// <param name="Read">The type's <see cref="BinaryRead{T}"/>.</param>
/// <param name="Convert">Converts the form into JSON.</param>
internal sealed record BinaryForm(ulong Hash, int Depth, Delegate Write, Delegate Read, BinaryConvert Convert)
{
    /// <summary>More than a value needs in either format, without its characters, elements or members, but with its punctuation.</summary>
    public const int ValueBytes = 48;

    /// <summary>The length of an escaped character in JSON.</summary>
    public const long CharacterBytes = 6;

    public static BinaryForm Create<T>(string kind, BinaryForm[] parts, BinaryWrite<T> write, BinaryRead<T> read, BinaryConvert convert) => new(
        GetHash($"{kind}({string.Join(',', parts.Select(static part => $"{part.Hash:x16}"))})"),
        1 + parts.Select(static part => part.Depth).DefaultIfEmpty().Max(), write, read, convert);

    public static ulong GetHash(string text) => XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(text));

    public (BinaryWrite<T> Write, BinaryRead<T> Read) For<T>() => ((BinaryWrite<T>)Write, (BinaryRead<T>)Read);
}
