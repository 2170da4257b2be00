using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Collections.Releases;

/// <summary>The map as one release has opened it. Values are converted to <see cref="Account"/>, with defaults for the members that it lacks.</summary>
internal abstract class AccountMap
{
    public abstract CollectionReader Handle { get; }

    public static AccountMap Open(Network network, Release release, bool isJson)
    {
        var options = new CollectionOptions { Format = isJson == (release == Release.OtherFormat) ? DatumFormat.Postcard : DatumFormat.Json() };
        return release switch
        {
            Release.New => Of<Account>(static a => a, static a => a),
            Release.Reordered => Of<ReorderedAccount>(
                static a => new(a.Stamp, a.Name, a.Points, (Tier)a.Tier), static a => new((int)a.Points, a.Owner, a.Stamp, (OldTier)a.Tier)),
            Release.Reusing => Of<ReusingAccount>(
                static a => new(a.Stamp, a.Name, a.Points, (Tier)a.Tier, null, a.Limit), static a => new(a.Stamp, a.Owner, (int)a.Points, (OldTier)a.Tier)),
            _ => Of<OldAccount>(static a => new(a.Stamp, a.Name, a.Points, (Tier)a.Tier), static a => new(a.Stamp, a.Owner, (int)a.Points, (OldTier)a.Tier)),
        };

        AccountMap Of<T>(Func<T, Account> read, Func<Account, T> write)
            where T : class => new Typed<T>(network.Collections.Map<int, T>("accounts", options), read, write);
    }

    /// <summary>Reads the local replica.</summary>
    public abstract Account? Read(int key);

    public abstract Task<Account?> GetAsync(int key);

    public abstract Task SetAsync(int key, Account value);

    public abstract Task<Account?> UpdateAsync(int key, Func<Account, Account> update);

    public abstract Task<bool> TryExchangeAsync(int key, Account expected, Account replacement);

    private sealed class Typed<T>(Map<int, T> map, Func<T, Account> read, Func<Account, T> write) : AccountMap
        where T : class
    {
        public override CollectionReader Handle => map;

        public override Account? Read(int key) => map.TryGetValue(key, out var value) ? read(value) : null;

        public override async Task<Account?> GetAsync(int key) => await map.GetAsync(key) is { HasValue: true, Value: { } value } ? read(value) : null;

        public override async Task SetAsync(int key, Account value) => await map.SetAsync(key, write(value));

        // A replica that lags behind does not have the key yet. Null leaves it absent, and that attempt fails on the leader.
        public override async Task<Account?> UpdateAsync(int key, Func<Account, Account> update) =>
            await map.UpdateAsync(key, old => old is null ? null! : write(update(read(old)))) is { } value ? read(value) : null;

        public override async Task<bool> TryExchangeAsync(int key, Account expected, Account replacement) =>
            await map.TryCompareExchangeAsync(key, write(expected), write(replacement));
    }
}
