using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>The ways to start a transaction on a table.</summary>
public enum TransactionApi { Database, DatabaseTable, StandaloneTable }

/// <summary>A table of mutable accounts on one node, whose transactions look the same through both transaction classes.</summary>
internal sealed record Bank(Bank.Store Database, Table<int, Bank.Account> Accounts, TransactionApi Api)
{
    public string Balances => string.Join(' ', Accounts.Select(static row => $"{row.Key}={row.Value.Balance}"));

    /// <summary>Opens the table with the accounts 1 and 2, which have a balance of 100 each.</summary>
    public static async Task<Bank> OpenAsync(SimulatedWorld world, TransactionApi api)
    {
        var node = await world.StartAsync("bank", new NetworkOptions { Replicas = 1 });
        var store = node.Collections.Database("main", static schema => new Store(schema));
        await store.When.Online();
        var bank = new Bank(store, api == TransactionApi.StandaloneTable ? node.Collections.Table<int, Account>("other") : store.Accounts, api);
        await bank.ResetAsync();
        return bank;
    }

    public Task ResetAsync() => RunAsync(static t =>
    {
        t.RemoveRange(0, int.MaxValue);
        t.Set(1, new() { Balance = 100 });
        t.Set(2, new() { Balance = 100 });
    });

    public async Task RunAsync(Action<Operations> function)
    {
        if (Api == TransactionApi.Database)
        {
            await Database.TransactAsync(t => function(new(
                key => t.Find(Accounts, key)?.Value, key => t.GetRequired(Accounts, key), (key, value) => t.Set(Accounts, key, value),
                (key, value) => t.Add(Accounts, key, value), (key, update) => t.Update(Accounts, key, update), key => t.Remove(Accounts, key),
                (from, to) => t.RemoveRange(Accounts, from, to), () => View.Of(t.Of(Accounts)))));
            return;
        }

        await Accounts.TransactAsync(t => function(new(
            key => t.Find(key)?.Value, t.GetRequired, (key, value) => t.Set(key, value), (key, value) => t.Add(key, value), t.Update, t.Remove,
            t.RemoveRange, () => View.Of(t.Range(0, int.MaxValue)))));
    }

    internal sealed class Account
    {
        public int Balance { get; set; }

        public int Owner { get; set; }

        public int Stamp { get; set; }

        public Account Deposit(int amount)
        {
            Balance += amount;
            return this;
        }
    }

    internal sealed record Operations(
        Func<int, Account?> Find, Func<int, Account> GetRequired, Action<int, Account> Set, Action<int, Account> Add,
        Func<int, Func<Account, Account>, Account> Update, Action<int> Remove, Action<int, int> RemoveRange, Func<View> Open);

    internal sealed record View(Func<int, Account?> Find, Func<int> Count, Func<IEnumerable<(int Key, Account Value)>> Rows)
    {
        public static View Of(TableSnapshot<int, Account> rows) =>
            new(key => rows.Find(key)?.Value, () => rows.Count, () => rows.Select(static row => (row.Key, row.Value)));
    }

    internal sealed class Store : Database
    {
        public Store(DatabaseSchema schema)
            : base(schema)
        {
            ByOwner = schema.Index(Accounts = schema.Table<int, Account>("accounts"), account => account.Owner);
            Stock = schema.Table<int, int>("stock");
        }

        public Table<int, Account> Accounts { get; }

        public Table<int, int> Stock { get; }

        public TableIndex<int, int, Account> ByOwner { get; }
    }
}
