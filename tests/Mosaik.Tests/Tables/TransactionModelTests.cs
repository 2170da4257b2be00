using Mosaik.Collections;
using Mosaik.Testing;
using Account = Mosaik.Tests.Tables.Bank.Account;

namespace Mosaik.Tests.Tables;

/// <summary>Random functions run as transactions, and on a plain dictionary, whose objects are shared and whose views are current.</summary>
public sealed class TransactionModelTests : IDisposable
{
    private const int Seeds = 300, Keys = 4;
    private const string Initial = "1=100 2=100";

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, Slow, InlineData(TransactionApi.Database), InlineData(TransactionApi.DatabaseTable), InlineData(TransactionApi.StandaloneTable)]
    public void A_transaction_gives_the_result_of_a_dictionary_or_writes_nothing(TransactionApi api) => _world.Run(async () =>
    {
        var (bank, acceptedCount) = (await Bank.OpenAsync(_world, api), 0);
        for (var seed = 0; seed < Seeds; seed++)
        {
            var (expected, result) = (RunModel(seed), await RunAsync(bank, seed));
            Assert.True(result is null || result == expected, $"Seed {seed}: {result}, {expected}");
            acceptedCount += result is null ? 0 : 1;
        }

        Assert.InRange(acceptedCount, Seeds / 3, Seeds - 30);
    });

    private static async Task<(string Output, string Rows)?> RunAsync(Bank bank, int seed)
    {
        await bank.ResetAsync();
        var output = "";
        try
        {
            await bank.RunAsync(t => output = RunFunction(t, seed));
            return (output, bank.Balances);
        }
        catch (InvalidOperationException error) when (error.Message.Contains("Nothing was written", StringComparison.Ordinal))
        {
            Assert.Equal(Initial, bank.Balances);
            return null;
        }
    }

    private static (string Output, string Rows) RunModel(int seed)
    {
        var rows = new SortedDictionary<int, Account> { [1] = new() { Balance = 100 }, [2] = new() { Balance = 100 } };
        var output = RunFunction(
            new(
                rows.GetValueOrDefault, key => rows[key], (key, value) => rows[key] = value, rows.Add, (key, update) => rows[key] = update(rows[key]),
                key => rows.Remove(key), (from, to) => Enumerable.Range(from, to - from).ToList().ForEach(key => rows.Remove(key)),
                () => new(rows.GetValueOrDefault, () => rows.Count, () => [.. rows.Select(static row => (row.Key, row.Value))])),
            seed);
        return (output, string.Join(' ', rows.Select(static row => $"{row.Key}={row.Value.Balance}")));
    }

    // The function saves each object that it modifies. It prints a balance only while it has no unsaved change, because a transaction
    // deliberately shows the saved value then, so that a program can compare it with the modified copy.
    private static string RunFunction(Bank.Operations t, int seed)
    {
        var (random, output, view) = (new Random(seed), "", t.Open());
        List<(int Key, Account Value)> loaded = [], unsaved = [];
        for (var step = random.Next(3, 14); step > 0; step--)
        {
            var (key, amount) = (random.Next(3) > 0 ? 1 : random.Next(Keys), 1 + random.Next(1000));
            view = seed % 2 == 0 && random.Next(4) > 0 ? view : t.Open();
            switch (random.Next(16))
            {
                case < 4 when (random.Next(2) == 0 ? t.Find(key) : view.Find(key)) is { } account:
                    loaded.Add((key, account));
                    break;
                case >= 4 and < 8 when loaded.Count > 0:
                    unsaved.Add(loaded[random.Next(loaded.Count)]);
                    unsaved[^1].Value.Deposit(amount);
                    if (random.Next(2) == 0)
                        Save();
                    break;
                case 8:
                    output += Try(() => t.Update(key, value => value.Deposit(amount)));
                    break;
                case 9:
                    Save();
                    output += Try(() => t.Add(key, new() { Balance = amount }));
                    break;
                case 10:
                    Forget();
                    t.Set(key, new() { Balance = (view.Find(key)?.Balance ?? 0) + amount });
                    break;
                case 11:
                    Forget();
                    t.Remove(key);
                    break;
                case 12:
                    Forget();
                    t.RemoveRange(key + 1, key + 3);
                    break;
                case 13:
                    foreach (var (rowKey, value) in view.Rows())
                        t.Set(rowKey, value.Deposit(amount));
                    break;
                case 14:
                    Save();
                    output += $"{view.Count()},{view.Rows().Sum(static row => row.Value.Balance)};";
                    break;
                case 15:
                    Save();
                    output += Try(() => t.GetRequired(key)) + t.Find(key)?.Balance;
                    break;
            }
        }

        Save();
        return output;

        void Save()
        {
            unsaved.ForEach(row => t.Set(row.Key, row.Value));
            unsaved.Clear();
        }

        void Forget()
        {
            Save();
            loaded.Clear();
        }

        static string Try(Action call) => Record.Exception(call) switch
        {
            null => "done;",
            KeyNotFoundException => "missing;",
            DuplicateKeyException or ArgumentException => "duplicate;",
            var error => throw error,
        };
    }
}
