using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// What writers were told. Each key has one writer, so that only a write which is in two parts contests it: in the end it has what that one has written last, in whatever
/// part that was. An element of a sequence is a key that is written once.
/// </summary>
internal sealed class SplitsLedger(NodeWorld world)
{
    private readonly SortedDictionary<ulong, Account> _accounts = [];

    /// <summary>Writes that were acknowledged.</summary>
    public int Acknowledged { get; private set; }

    /// <summary>A write was acknowledged.</summary>
    /// <param name="writer">Its node.</param>
    /// <param name="key">Its key.</param>
    /// <param name="value">The value; null = it was removed.</param>
    public void Done(int writer, ulong key, ulong? value)
    {
        var account = AccountOf(key);
        account.Earlier.Add((account.Last, world.Now));
        (account.Writer, account.Last) = (writer, value);
        Acknowledged++;
    }

    /// <summary>
    /// A write may have been carried out in another part than that of its writer, who was not told or has sent it again. Both parts have
    /// changed the key then, which is contested.
    /// </summary>
    public void MayBeElsewhere(ulong key, ulong? value) => AccountOf(key).Elsewhere.Add(value);

    /// <summary>A writer is about to write a key again: its node still shows what it wrote last.</summary>
    public void Read(ulong key, IEnumerable<Item> items)
    {
        var (account, value) = (AccountOf(key), items.Where(i => i.Key == key).Select(static i => (ulong?)i.Value).FirstOrDefault());
        if (value != account.Last && !account.Elsewhere.Contains(value))
            world.Fail("own-writes", $"the only writer of {key} reads {Text(value)}; it was told that it has {Text(account.Last)}");
    }

    /// <summary>A key that was removed in the end may have again what it was given between two times.</summary>
    public void MayComeBack(TimeSpan from, TimeSpan to)
    {
        foreach (var account in _accounts.Values.Where(static a => a.Last is null))
        {
            foreach (var (before, given) in account.Earlier.Zip(account.Earlier.Skip(1)))
            {
                if (before.Until > from && before.Until < to)
                    account.Elsewhere.Add(given.Value);
            }
        }
    }

    /// <summary>Whether the last state is what was written.</summary>
    /// <param name="items">The state.</param>
    /// <param name="safeUntil">For a writer, and whether it has removed the key in the end: the time after which its writes may be lost.</param>
    public void Judge(IEnumerable<Item> items, Func<int, bool, TimeSpan> safeUntil)
    {
        var found = new Dictionary<ulong, ulong?>();
        foreach (var item in items)
        {
            if (!found.TryAdd(item.Key, item.Value))
                world.Fail("merged-once", $"{item.Key} is there twice");
            if (!_accounts.ContainsKey(item.Key))
                world.Fail("merged", $"nobody has written {item.Key}");
        }

        foreach (var (key, account) in _accounts)
        {
            var value = found.GetValueOrDefault(key);
            if (value != account.Last && !account.Elsewhere.Contains(value)
                && !account.Earlier.Exists(e => e.Value == value && e.Until > safeUntil(account.Writer, account.Last is null)))
                world.Fail("merged", $"{key} has {Text(value)}; its only writer was told that it has {Text(account.Last)}");
        }
    }

    private static string Text(ulong? value) => value is { } known ? $"{known}" : "nothing";

    private Account AccountOf(ulong key) => _accounts.TryGetValue(key, out var account) ? account : _accounts[key] = new Account();

    private sealed class Account
    {
        public int Writer { get; set; }

        public ulong? Last { get; set; }

        public List<(ulong? Value, TimeSpan Until)> Earlier { get; } = [];

        public List<ulong?> Elsewhere { get; } = [];
    }
}
