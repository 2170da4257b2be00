using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Mosaik.Postcard.Converters;

/// <summary>Reads count-prefixed elements. Buffers grow as elements are read, so a forged count cannot cause a large allocation.</summary>
internal static class ElementReader
{
    // The size of a reference plus the smallest heap object, in bytes. The reader needs a memory estimate to limit the number of elements
    // that encode to zero bytes, because the input length does not limit them.
    private const int MinObjectSize = 32;

    public static int EstimateMemory<T>() => RuntimeHelpers.IsReferenceOrContainsReferences<T>()
        ? Unsafe.SizeOf<T>() + MinObjectSize
        : Unsafe.SizeOf<T>();

    public static bool TryReadCount<T>(ref PostcardReader reader, PostcardConverter<T> elementConverter, out int count) =>
        reader.TryReadCount(elementConverter.MinimumSize, EstimateMemory<T>(), out count);

    public static bool TryReadArray<T>(
        ref PostcardReader reader, PostcardConverter<T> elementConverter, [MaybeNullWhen(false)] out T[] array)
    {
        array = null;
        if (!TryReadCount(ref reader, elementConverter, out var count))
            return false;
        if (count == 0)
        {
            array = [];
            return true;
        }

        var items = new T[PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>())];
        for (var readCount = 0; ;)
        {
            if (!elementConverter.TryReadMany(ref reader, items.AsSpan(readCount)))
                return false;
            readCount = items.Length;
            if (readCount == count)
                break;
            Array.Resize(ref items, (int)Math.Min(2L * readCount, count));
        }

        array = items;
        return true;
    }
}
