using PolyType;

namespace Mosaik.Postcard.Tests;

/// <summary>
/// A private field that a getter exposes either survives serialization or causes an error that names the getter. Types that lose no data
/// keep their encoding.
/// </summary>
public sealed class PrivateFieldTests
{
    [Fact]
    public void A_non_empty_private_list_is_rejected_with_the_name_of_its_getter()
    {
        var order = new Order { Id = 7 };
        Assert.Equal([7], Encode(order));
        order.Add("tea");
        for (var again = 0; again < 2; again++)
            Assert.Contains("'Lines'", EncodeError(order), StringComparison.Ordinal);
        Assert.Contains("'Lines'", EncodeError<List<Order>>([new Order(), order]), StringComparison.Ordinal);
    }

    [Fact]
    public void A_modified_counter_set_or_prefilled_list_is_rejected()
    {
        var (counter, bag, seeded) = (new Counter(), new Bag(), new Seeded());
        Assert.Equal([0, 0, 0], [.. Encode(counter), .. Encode(bag), .. Encode(seeded)]);
        counter.Up();
        bag.Put(1);
        seeded.Add(2);
        Assert.Contains("'Count'", EncodeError(counter), StringComparison.Ordinal);
        Assert.Contains("'Content'", EncodeError(bag), StringComparison.Ordinal);
        Assert.Contains("'Items'", EncodeError(seeded), StringComparison.Ordinal);
    }

    [Fact]
    public void Cached_derived_and_ignored_fields_do_not_affect_encoding()
    {
        Assert.Equal([3, .. "a b"u8], Encode(new Sentence("a b")));
        Assert.Equal([5, .. "a b c"u8], Encode(new Sentence("a b c")));
    }

    [Fact]
    public void A_field_marked_with_PropertyShape_is_serialized()
    {
        var sent = new Shaped();
        sent.Add(4);
        Assert.Equal([4], PostcardSerializer.Default.GetConverter<Shaped>().Decode(Encode(sent)).Items);
    }

    private static byte[] Encode<T>(T value) => PostcardSerializer.Default.GetConverter<T>().Encode(value);

    private static string EncodeError<T>(T value) => Assert.Throws<PostcardEncodeException>(() => Encode(value)).Message;

    public sealed class Order
    {
        private readonly List<string> _lines = [];

        public byte Id { get; set; }

        public IReadOnlyList<string> Lines => _lines.AsReadOnly();

        public void Add(string line) => _lines.Add(line);
    }

    public sealed class Counter
    {
        private int _count;

        public byte Id { get; set; }

        public int Count => _count;

        public void Up() => _count++;
    }

    public sealed class Bag
    {
        private readonly HashSet<int> _things = [];

        public byte Id { get; set; }

        public IEnumerable<int> Content => _things.Order();

        public void Put(int thing) => _things.Add(thing);
    }

    public sealed class Seeded
    {
        private readonly List<int> _items = [1];

        public byte Id { get; set; }

        public IReadOnlyList<int> Items => _items;

        public void Add(int item) => _items.Add(item);
    }

    public sealed class Sentence(string text)
    {
        private readonly string[] _words = text.Split(' ');
        private readonly List<int> _notes = [1];
        private int? _length;

        public string Text { get; } = text;

        public IReadOnlyList<string> Words => _words;

        public int Length => _length ??= Text.Length;

        public IEnumerable<int> Broken => throw new InvalidOperationException(Text);

        [PropertyShape(Ignore = true)]
        public IReadOnlyList<int> Notes => _notes;
    }

    public sealed class Shaped
    {
        [PropertyShape]
        private List<int> _items = [];

        public IReadOnlyList<int> Items => _items;

        public void Add(int item) => _items = [.. _items, item];
    }
}
