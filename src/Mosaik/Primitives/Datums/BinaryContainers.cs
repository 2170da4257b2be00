using System.Collections;
using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>The binary forms of options, lists and dictionaries. A reader creates the collections that the JSON serializer would create.</summary>
internal static class BinaryContainers
{
    public static BinaryForm CreateReference<T>(BinaryForm inner)
        where T : class
    {
        var (write, read) = inner.For<T>();
        return BinaryForm.Create<T?>(
            "option", [inner], (ref writer, ref room, value) => WriteIsNull(ref writer, value is null) || write(ref writer, ref room, value!), // not null
            (ref reader) => reader.ReadBool() ? read(ref reader) : null, ConvertOption(inner));
    }

    public static BinaryForm CreateNullable<T>(BinaryForm inner)
        where T : struct
    {
        var (write, read) = inner.For<T>();
        return BinaryForm.Create<T?>(
            "option", [inner], (ref writer, ref room, value) => WriteIsNull(ref writer, value is null) || write(ref writer, ref room, value.GetValueOrDefault()),
            (ref reader) => reader.ReadBool() ? read(ref reader) : null, ConvertOption(inner));
    }

    public static BinaryForm CreateList<TList, T>(BinaryForm element)
        where TList : IEnumerable<T>
    {
        var (write, read) = element.For<T>();
        Func<List<T>, object> finish = typeof(TList).IsArray ? static items => items.ToArray()
            : typeof(TList) == typeof(ImmutableArray<T>) ? static items => items.ToImmutableArray()
            : typeof(TList) == typeof(ImmutableList<T>) ? static items => items.ToImmutableList()
            : static items => items;
        return BinaryForm.Create<TList>("list", [element], Write, Read, (ref reader, json) =>
        {
            json.WriteStartArray();
            for (var count = reader.ReadCount(int.MaxValue); count > 0; count--)
                element.Convert(ref reader, json);
            json.WriteEndArray();
        });

        bool Write(ref PostcardWriter writer, ref long room, TList list)
        {
            // Another collection, such as a set, can have a comparer whose loss JSON reports.
            if (list is not IList { Count: var count } || (room -= (long)count * BinaryForm.ValueBytes) < 0)
                return false;
            ReadOnlySpan<T> items = list.GetType() == typeof(List<T>) ? CollectionsMarshal.AsSpan((List<T>)(object)list) : list as T[] ?? list.ToArray();
            writer.WriteCount(items.Length);
            foreach (var item in items)
            {
                if (!write(ref writer, ref room, item))
                    return false;
            }

            return true;
        }

        TList Read(ref PostcardReader reader)
        {
            var count = reader.ReadCount(int.MaxValue);
            var items = new List<T>(PostcardReader.InitialCapacity(count, Unsafe.SizeOf<T>()));
            while (items.Count < count && reader.IsValid())
                items.Add(read(ref reader));
            return (TList)finish(items);
        }
    }

    public static BinaryForm CreateDictionary<TDictionary, TKey, T>(BinaryForm key, BinaryForm element)
        where TDictionary : class
        where TKey : notnull
    {
        var ((writeKey, readKey), (write, read)) = (key.For<TKey>(), element.For<T>());
        return BinaryForm.Create<TDictionary>("map", [key, element], Write, Read, (ref reader, json) =>
        {
            json.WriteStartObject();
            for (var count = reader.ReadCount(int.MaxValue); count > 0; count--)
            {
                json.WritePropertyName(string.Create(CultureInfo.InvariantCulture, $"{readKey(ref reader)}"));
                element.Convert(ref reader, json);
            }

            json.WriteEndObject();
        });

        bool Write(ref PostcardWriter writer, ref long room, TDictionary dictionary)
        {
            if (dictionary is not Dictionary<TKey, T> entries || entries.GetType() != typeof(Dictionary<TKey, T>) || entries.Comparer != EqualityComparer<TKey>.Default
                || (room -= 2L * entries.Count * BinaryForm.ValueBytes) < 0)
                return false;
            writer.WriteCount(entries.Count);
            foreach (var entry in entries)
            {
                if (!writeKey(ref writer, ref room, entry.Key) || !write(ref writer, ref room, entry.Value))
                    return false;
            }

            return true;
        }

        TDictionary Read(ref PostcardReader reader)
        {
            var entries = new Dictionary<TKey, T>();
            for (var count = reader.ReadCount(int.MaxValue); count > 0 && reader.IsValid(); count--)
                entries[readKey(ref reader)] = read(ref reader);
            return (TDictionary)(object)entries;
        }
    }

    private static bool WriteIsNull(ref PostcardWriter writer, bool isNull)
    {
        writer.WriteOption(!isNull);
        return isNull;
    }

    private static BinaryConvert ConvertOption(BinaryForm inner) => (ref reader, json) =>
    {
        if (reader.ReadBool())
            inner.Convert(ref reader, json);
        else
            json.WriteNullValue();
    };
}
