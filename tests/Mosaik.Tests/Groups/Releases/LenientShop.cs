using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Releases;

/// <summary>
/// A program whose second release makes every change about which Mosaik 0.3 could merely warn. <see cref="WriteAsync"/>, compiled against 0.3, has
/// written <c>tests/vectors/lenient-0.3.tar.br</c>. Do not change the stored types.
/// </summary>
internal static class LenientShop
{
    private static readonly DatumFormat[] Formats = [DatumFormat.Json(), DatumFormat.Postcard];

    public interface IAmount
    {
        int Amount { get; }
    }

    public static NetworkOptions CreateOptions(string directory) => new()
    {
        Replicas = 1,
        DataDirectory = Path.Combine(directory, "data"),
        Backup = new Uri(Path.Combine(directory, "backup")).AbsoluteUri,
        SecretKey = SecretKey.FromText("the stored node"),
    };

    /// <summary>Runs both releases. Each deposits 100 and 20 in every account, and stores the customer 1 or 2 in every collection.</summary>
    public static async Task WriteAsync(SimulatedWorld world, string directory)
    {
        await RunAsync(1, [new NotedDeposit(100, 5, "gift"), new(20)], new Customer("ann@example.org"));
        await RunAsync(2, [new Deposit(100, 5), new(20)], new RenamedCustomer("bob@example.org"));

        async Task RunAsync<TCommand, TRow>(int release, TCommand[] commands, TRow row)
            where TCommand : IAmount
            where TRow : notnull
        {
            await using var node = await world.StartAsync("shop", CreateOptions(directory));
            var (accounts, writers) = (JoinAccounts<TCommand>(node), OpenCollections<TRow>(node, release));
            await world.DelayAsync(TimeSpan.FromMinutes(1));
            foreach (var account in accounts.Append(JoinLedger<TCommand>(node, release)))
                await account.ExecuteManyAsync(commands, new CallOptions());
            foreach (var writer in writers)
                await writer.Set(release, row);
            await world.DelayAsync(TimeSpan.FromMinutes(5));
        }
    }

    /// <summary>Joins a group without snapshots for each format, and then one with snapshots.</summary>
    public static Group<T, Unit, long>[] JoinAccounts<T>(Network node)
        where T : IAmount =>
    [
        .. Formats.Select((format, i) => Join($"log-{i}", static () => new Account<T>("v1"), node, format)),
        .. Formats.Select((format, i) => Join($"snapshots-{i}", static () => new SavedAccount<T>(), node, format)),
    ];

    /// <summary>Joins a group that each release starts empty with another signature.</summary>
    public static Group<T, Unit, long> JoinLedger<T>(Network node, int release)
        where T : IAmount => Join("ledger", () => new Account<T>($"v{release}"), node, Formats[0]);

    /// <summary>Opens the collections. Those that have the release in their name or secret start empty beside the data of the first release.</summary>
    public static List<(string Name, Func<int, T, Task> Set, Func<int[]> GetKeys)> OpenCollections<T>(Network node, int release)
        where T : notnull
    {
        List<(string, Func<int, T, Task>, Func<int[]>)> opened = [];
        AddMap("secret", new() { Format = Formats[0], Secret = UniqueId.From($"secret {release}") });
        foreach (var (i, format) in Formats.Index())
        {
            var store = node.Collections.Database($"main-{i}", schema => new Store<T>(schema, format, $"replaced-{release}"));
            AddTable($"kept-{i}", store.Kept);
            AddTable($"replaced-{i}", store.Replaced);
            AddMap($"map-{i}", new() { Format = format });
        }

        return opened;

        void AddMap(string name, CollectionOptions options)
        {
            var map = node.Collections.Map<int, T>(name, options);
            opened.Add((name, (key, row) => map.SetAsync(key, row).AsTask(), () => [.. map.Select(static entry => entry.Key).Order()]));
        }

        void AddTable(string name, Table<int, T> table) =>
            opened.Add((name, (key, row) => table.SetAsync(key, row).AsTask(), () => [.. table.Select(static row => row.Key)]));
    }

    private static Group<T, Unit, long> Join<T>(string name, Func<IStateMachine<T, Unit, long>> create, Network node, DatumFormat format) =>
        node.Groups.Join(GroupKey.FromSecret(name), create, new GroupOptions { Name = name, Format = format });

    [WireName("Deposit")]
    public sealed record NotedDeposit(int Amount, int Fee = 0, string? Note = null) : IAmount;

    [WireName("Deposit")]
    public sealed record Deposit(int Amount, int Fee = 0) : IAmount;

    [WireName("Customer")]
    public sealed record Customer(string? Email);

    [WireName("Customer")]
    public sealed record RenamedCustomer(string? Mail);

    [WireName("account")]
    private class Account<T>(string version) : IStateMachine<T, Unit, long>
        where T : IAmount
    {
        public long State { get; set; }

        public UniqueId Signature => UniqueId.From(version);

        public void Apply(T command, in ApplyContext context) => State += command.Amount;

        public long Query(Unit query) => State;
    }

    [WireName("saved account")]
    private sealed class SavedAccount<T>() : Account<T>("v1"), ISnapshotable<long>
        where T : IAmount;

    private sealed class Store<T>(DatabaseSchema schema, DatumFormat format, string replacedName) : Database(schema)
    {
        public Table<int, T> Kept { get; } = schema.Table<int, T>("kept", new() { Format = format });

        public Table<int, T> Replaced { get; } = schema.Table<int, T>(replacedName, new() { Format = format });
    }
}
