using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// What writers were told. Each key has one writer, so nothing is contested: in the end it has what that one has written last, in whatever
/// part that was. An element of a sequence is a key that is written once.
/// </summary>
internal sealed class SplitsLedger(NodeWorld world)
{
    private readonly SortedDictionary<ulong, Account> _accounts = [];

    /// <summary>Writes that were acknowledged.</summary>
    public int Acknowledged { get; private set; }

    /// <summary>A write was acknowledged.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="value">The value; null = it was removed.</param>
    /// <param name="mayBeUndone">Whether it could cross a merge that brings the value from before, and cannot be told from that.</param>
    public void Done(ulong key, ulong? value, bool mayBeUndone)
    {
        var account = AccountOf(key);
        if (!mayBeUndone)
            account.Last.Clear();
        account.Last.Add(value);
        Acknowledged++;
    }

    /// <summary>Nobody knows whether a write was carried out, nor in which part: it contests all others.</summary>
    public void Unknown(ulong key, ulong? value) => AccountOf(key).Open.Add(value);

    /// <summary>A write was under way when its node lost its leader. It is sent again, though the other part may have carried it out.</summary>
    public void MayBeRepeated(ulong key, ulong? value) => AccountOf(key).Repeated.Add(value);

    /// <summary>Whether the last state is what was written.</summary>
    /// <param name="items">The state.</param>
    /// <param name="isSet">Whether an addition, like a removal, cannot be told from an earlier one.</param>
    /// <param name="wasMergedInPart">Whether a member has merged without its base, so that a later one has merged the same again.</param>
    public void Judge(IEnumerable<Item> items, bool isSet, bool wasMergedInPart)
    {
        var found = new Dictionary<ulong, ulong?>();
        foreach (var item in items)
        {
            if (!found.TryAdd(item.Key, item.Value) && AccountOf(item.Key).Repeated.Count == 0)
                world.Fail("merged-once", $"{item.Key} is there twice");
            if (!_accounts.ContainsKey(item.Key))
                world.Fail("merged", $"nobody has written {item.Key}");
        }

        foreach (var (key, account) in _accounts)
        {
            var value = found.GetValueOrDefault(key);

            // Comparing states cannot see a change that leads back to what was there.
            var isExcused = (isSet || account.Last[^1] is null) && (wasMergedInPart || account.Repeated.Contains(value));
            if (!account.Last.Contains(value) && !account.Open.Contains(value) && !isExcused)
                world.Fail("merged", $"{key} has {Text(value)}; its only writer was told that it has {Text(account.Last[^1])}");
        }

        static string Text(ulong? value) => value is { } known ? $"{known}" : "nothing";
    }

    private Account AccountOf(ulong key) => _accounts.TryGetValue(key, out var account) ? account : _accounts[key] = new Account();

    private sealed class Account
    {
        public List<ulong?> Last { get; } = [null];

        public List<ulong?> Open { get; } = [];

        public List<ulong?> Repeated { get; } = [];
    }
}
