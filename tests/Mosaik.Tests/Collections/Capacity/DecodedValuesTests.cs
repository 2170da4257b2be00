using System.Runtime.CompilerServices;
using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>The node-wide bound on decoded values. Each value here occupies about 2 KB.</summary>
public sealed class DecodedValuesTests
{
    private const int Limit = 1 << 20;

    private readonly ValueCodec<string> _codec = ValueCodec.Create<string>(DatumFormat.Postcard, "values");
    private readonly DecodedValueCache _cache = new(Limit);

    public DecodedValuesTests() => _codec.Cache = _cache;

    [Fact]
    public void Repeated_scans_keep_little_and_leave_the_hot_values()
    {
        var (hot, scanned) = (Items(20), Items(2000));
        var values = Read(hot);
        Assert.Equal<object>(values, Read(hot), ReferenceEquals);
        for (var i = 0; i < 3; i++)
            Read(scanned);
        Assert.Equal<object>(values, Read(hot), ReferenceEquals);
        Assert.InRange(CountCached(scanned), 1, Limit / 8 / 2000);
    }

    [Fact]
    public void A_new_working_set_replaces_the_old_one_except_for_values_that_are_still_read()
    {
        var (favorite, first, second) = (Items(1), Items(300), Items(300));
        var value = Read(favorite)[0];
        foreach (var item in (StoredItem[])[.. first, .. first, .. second, .. second])
        {
            Read([item]);
            Assert.Same(value, Read(favorite)[0]);
            Assert.InRange(_cache.Bytes, 1, Limit);
        }

        Assert.Equal(300, CountCached(second));
        Assert.InRange(CountCached(first), 0, (Limit / 2000) - 300);
        _cache.MaxBytes = 0;
        Read(favorite);
        Assert.Equal((0, 0), (_cache.Bytes, CountCached([.. favorite, .. first, .. second])));
    }

    [Fact]
    public void The_hot_value_of_a_replaced_item_is_collected()
    {
        var value = ReadTwiceAndDrop();
        Read(Items(100));
        GC.Collect();
        Assert.False(value.IsAlive);
    }

    private static int CountCached(StoredItem[] items) => items.Count(static item => item[isKey: false] is string or DecodedValueCache.ColdEntry { Value: not null });

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference ReadTwiceAndDrop() => new(Read([.. Enumerable.Repeat(Items(1)[0], 2)])[1]);

    private StoredItem[] Items(int count) =>
        [.. Enumerable.Range(0, count).Select(i => new ArrayItem(TableItem.EncodeContent([], _codec.Encode($"{i,1000}"))))];

    private string[] Read(StoredItem[] items) =>
        Array.ConvertAll(items, item => StoredItemReader.TryGetValue(item, 1, _codec, out var value) ? value : throw new InvalidDataException());
}
