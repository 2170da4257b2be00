using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>An order-preserving encoding: the bytes sort in the same order as the values.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
/// <param name="Write">Writes a value.</param>
/// <param name="FitsInUInt64">Whether all values have the same encoded length, of at most eight bytes.</param>
internal sealed record SortKeyEncoder<T>(SortKeyWriter<T> Write, bool FitsInUInt64 = false);

/// <summary>Writes the order-preserving encoding of a value.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
/// <param name="writer">The destination.</param>
/// <param name="value">The value.</param>
internal delegate void SortKeyWriter<T>(ref PostcardWriter writer, T value);
