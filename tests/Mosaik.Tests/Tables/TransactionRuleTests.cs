using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Testing;
using Account = Mosaik.Tests.Tables.Bank.Account;

namespace Mosaik.Tests.Tables;

/// <summary>The mistakes for which a transaction fails, and the correct programs that resemble them.</summary>
public sealed class TransactionRuleTests : IDisposable
{
    private readonly SimulatedWorld _world = new()
    {
        CompleteOptions = static options => ProtocolNode.Configure(options) with { Allow = Allowances.OpenNetwork | Allowances.NoPeers | Allowances.NoPersistence | Allowances.EarlyReads },
    };

    public static TheoryData<TransactionApi> Apis => new(Enum.GetValues<TransactionApi>());

    public void Dispose() => _world.Dispose();

    [Theory, MemberData(nameof(Apis))]
    public void A_lost_update_fails_the_transaction(TransactionApi api) => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, api);
        await FailsAsync(bank, "t.Update", static t => Transfer(t, 1, 1));
        await FailsAsync(bank, "t.Update", static t =>
        {
            Account[] copies = [t.GetRequired(1), t.GetRequired(1)];
            Array.ForEach(copies, copy => t.Set(1, copy.Deposit(-3)));
        });
        await FailsAsync(bank, "lacks the", static t =>
        {
            var view = t.Open();
            for (var i = 0; i < 2; i++)
                t.Set(3, new() { Balance = (view.Find(3)?.Balance ?? 0) + 1 });
        });
        await FailsAsync(bank, "t.Update", static t =>
        {
            foreach (var (key, account) in t.Open().Rows())
            {
                t.Set(key, account.Deposit(-1));
                t.Update(2, static house => house.Deposit(1));
            }
        });
        await bank.RunAsync(static t => Transfer(t, 1, 2));
        Assert.Equal("1=70 2=130", bank.Balances);

        static void Transfer(Bank.Operations t, int from, int to)
        {
            var (source, target) = (t.GetRequired(from), t.GetRequired(to));
            t.Set(from, source.Deposit(-30));
            t.Set(to, target.Deposit(30));
        }
    });

    [Fact]
    public void A_kept_view_of_immutable_values_loses_no_update() => _world.Run(async () =>
    {
        var store = (await Bank.OpenAsync(_world, TransactionApi.Database)).Database;
        await store.Stock.SetAsync(1, 10);
        await Assert.ThrowsAsync<InvalidOperationException>(() => store.TransactAsync(t =>
        {
            var stock = t.Of(store.Stock);
            for (var quantity = 3; quantity <= 4; quantity++)
                t.Set(store.Stock, 1, stock.Single().Value - quantity);
        }).AsTask());
        Assert.Equal(10, store.Snapshot().GetRequired(store.Stock, 1));
    });

    [Theory, MemberData(nameof(Apis))]
    public void Comparing_undoing_and_writing_during_an_enumeration_are_accepted(TransactionApi api) => _world.Run(async () =>
    {
        var (bank, runs) = (await Bank.OpenAsync(_world, api), 0);
        await bank.RunAsync(t =>
        {
            runs++;
            var (before, after) = (t.GetRequired(1), t.GetRequired(1));
            t.Set(1, after.Deposit(5));
            t.Set(1, after.Deposit(5));
            t.Add(3, new() { Balance = after.Balance - before.Balance });
            t.Set(1, before);
            foreach (var (key, account) in t.Open().Rows())
                t.Set(key + 1, account.Deposit(key));
        });
        Assert.Equal((1, "1=100 2=101 3=102 4=13"), (runs, bank.Balances));
    });

    [Theory, MemberData(nameof(Apis))]
    public void A_suspected_mistake_fails_the_transaction(TransactionApi api) => _world.Run(async () =>
    {
        var (bank, clock) = (await Bank.OpenAsync(_world, api), 0);
        await FailsAsync(bank, "older version", t =>
        {
            Account[] copies = [t.GetRequired(1), t.GetRequired(1)];
            foreach (var copy in copies)
            {
                (copy.Balance, copy.Stamp) = (0, ++clock);
                t.Set(1, copy);
            }
        });
        await FailsAsync(bank, "lacks the", static t =>
        {
            var view = t.Open();
            t.RemoveRange(0, 3);
            t.Set(3, new() { Balance = view.Count() });
        });
        await FailsAsync(bank, "another copy", static t =>
        {
            t.GetRequired(1).Deposit(-500);
            t.Update(1, static account => account.Deposit(1));
        });
    });

    [Theory, MemberData(nameof(Apis))]
    public void A_change_that_no_write_contains_is_reported(TransactionApi api) => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, api);
        await FailsAsync(bank, "did not write", static t => t.Find(1)?.Deposit(1));
        await FailsAsync(bank, "did not write", static t => t.GetRequired(1).Deposit(1));
        await FailsAsync(bank, "did not write", static t => t.Open().Rows().First().Value.Deposit(1));
        await FailsAsync(bank, "after t.Set", static t => t.Update(1, static account => account).Deposit(1));
    });

    [Theory, MemberData(nameof(Apis))]
    public void A_function_discards_a_change_by_modifying_its_own_copy(TransactionApi api) => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, api);
        await bank.RunAsync(static t =>
        {
            if (new Account { Balance = t.GetRequired(1).Balance }.Deposit(-500) is { Balance: >= 0 } account)
                t.Set(1, account);
        });
        Assert.Equal("1=100 2=100", bank.Balances);
    });

    [Theory, MemberData(nameof(Apis))]
    public void An_async_action_commits_only_if_it_finishes_synchronously(TransactionApi api) => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, api);
        await FailsAsync(bank, "synchronous", CreateTransfer(() => _world.DelayAsync(TimeSpan.FromSeconds(1))));
        await FailsAsync(bank, "synchronous", CreateTransfer(static () => Task.FromException(new FormatException())));
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
        await bank.RunAsync(CreateTransfer(static () => Task.CompletedTask));
        Assert.Equal("1=70 2=130", bank.Balances);
        await Assert.ThrowsAsync<InvalidOperationException>(() => bank.Accounts.TransactAsync<object>(_ => _world.DelayAsync(TimeSpan.FromSeconds(1))).AsTask());

#pragma warning disable MA0147 // the test makes this mistake deliberately
        static Action<Bank.Operations> CreateTransfer(Func<Task> wait) => async t =>
        {
            t.Update(1, static account => account.Deposit(-30));
            await wait();
            t.Update(2, static account => account.Deposit(30));
        };
#pragma warning restore MA0147
    });

    [Theory, MemberData(nameof(Apis))]
    public void An_async_void_method_that_outlives_the_function_fails_the_transaction(TransactionApi api) => _world.Run(async () =>
    {
        await FailsAsync(await Bank.OpenAsync(_world, api), "synchronous", Transfer);
        await _world.DelayAsync(TimeSpan.FromSeconds(2));

        void Transfer(Bank.Operations t)
        {
            Log();
            t.Update(1, static account => account.Deposit(-30));
            Log();
            t.Update(2, static account => account.Deposit(30));
        }

#pragma warning disable MA0155 // applications log like this
        async void Log() => await _world.DelayAsync(TimeSpan.FromSeconds(1));
#pragma warning restore MA0155
    });

    [Theory, MemberData(nameof(Apis))]
    public void A_query_from_outside_the_transaction_is_refused_unless_it_is_a_list(TransactionApi api) => _world.Run(async () =>
    {
        // A job copies the rows of one snapshot in batches, which insert into the snapshot's range.
        var bank = await Bank.OpenAsync(_world, api);
        var rows = bank.Accounts.Range(0, 100).ToList();
        foreach (var batch in Enumerable.Range(0, 2))
            await bank.RunAsync(t => rows.Skip(batch).Take(1).ToList().ForEach(row => t.Add(row.Key + 10, row.Value)));
        Assert.Equal("1=100 2=100 11=100 12=100", bank.Balances);
        await bank.ResetAsync();

        var snapshot = bank.Accounts.Snapshot();
        await FailsAsync(bank, "does not belong", _ => snapshot.Find(1));
        IEnumerable<TableRow<int, Account>> room = api == TransactionApi.Database ? bank.Database.ByOwner.Matching(1) : bank.Accounts.Range(10, 20);
        var bookings = room.Where(static row => row.Value.Balance == 0);
        await FailsAsync(bank, "does not belong", t =>
        {
            if (!bookings.Any())
                t.Add(10, new() { Owner = 1 });
        });
    });

    [Fact]
    public void A_standalone_table_refuses_direct_calls() => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, TransactionApi.StandaloneTable);
        await FailsAsync(bank, "directly", _ => bank.Accounts.ContainsKey(1));
    });

    [Fact]
    public void A_database_shares_no_mutable_value_between_readers() => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, TransactionApi.Database);
        for (var i = 0; i < 5; i++)
            bank.Database.Snapshot().GetRequired(bank.Accounts, 1).Deposit(1);
        Assert.Equal("1=100 2=100", bank.Balances);
    });

    [Theory, MemberData(nameof(Apis))]
    public void Add_and_Update_check_the_key_and_Update_keeps_the_TTL(TransactionApi api) => _world.Run(async () =>
    {
        var bank = await Bank.OpenAsync(_world, api);
        var duplicate = await Assert.ThrowsAsync<DuplicateKeyException>(() => bank.RunAsync(static t => t.Add(1, new())));
        Assert.Equal((api == TransactionApi.StandaloneTable ? "other" : "accounts", "Key"), (duplicate.TableName, duplicate.IndexName));
        await Assert.ThrowsAsync<KeyNotFoundException>(() => bank.RunAsync(static t => t.GetRequired(3)));
        await Assert.ThrowsAsync<KeyNotFoundException>(() => bank.RunAsync(static t => t.Update(3, static account => account)));
        var errors = await Task.WhenAll(Enumerable.Range(0, 2).Select(_ => Record.ExceptionAsync(() => bank.RunAsync(static t => t.Add(3, new()))).AsTask()));
        Assert.IsType<DuplicateKeyException>(Assert.Single(errors, static error => error is not null));

        await bank.Accounts.TouchAsync(3, TimeSpan.FromSeconds(5));
        await bank.Accounts.TransactAsync(static t =>
        {
            t.Add(4, new(), TimeSpan.FromSeconds(5));
            t.Update(4, static account => account.Deposit(4));
        });
        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => bank.RunAsync(static t => t.Update(3, static account => account.Deposit(1)))));
        Assert.Equal("1=100 2=100 3=10 4=4", bank.Balances);
        await _world.DelayAsync(TimeSpan.FromSeconds(6));
        Assert.Equal("1=100 2=100", bank.Balances);
    });

    [Theory]
    [InlineData("none", null), InlineData("saved", null), InlineData("undone", null), InlineData("after Set", "after t.Set")]
    [InlineData("unsaved", "did not write its row"), InlineData("unsaved list", "did not write its row"), InlineData("unsaved secret", "did not write its row")]
    public void A_varying_property_neither_hides_a_change_nor_counts_as_one(string change, string? refusal) => _world.Run(async () =>
    {
        var desk = await OpenDeskAsync();
        await desk.Tickets.SetAsync(1, new());
        for (var i = 0; i < 60; i++)
        {
            var error = await Record.ExceptionAsync(async () => await desk.TransactAsync(t =>
            {
                var ticket = t.GetRequired(desk.Tickets, 1);
                t.Set(desk.Tickets, 2, new());
                if (change == "after Set")
                    t.Set(desk.Tickets, 1, ticket);
                if (change == "unsaved list")
                    ticket.Notes.Add("urgent");
                else if (change == "unsaved secret")
                    ticket.Secret = "changed";
                else if (change != "none")
                    ticket.Priority++;
                if (change == "undone")
                    ticket.Priority--;
                if (change == "saved")
                    t.Set(desk.Tickets, 1, ticket);
            }));
            if (refusal is null)
                Assert.Null(error);
            else
                Assert.Contains(refusal, Assert.IsType<InvalidOperationException>(error).Message, StringComparison.Ordinal);
        }

        Assert.Equal((refusal is null ? 2 : 1, change == "saved" ? 60 : 0), (desk.Tickets.Count, desk.Tickets.Find(1)?.Value.Priority));
    });

    [Fact]
    public void An_encrypted_object_hides_no_change_of_another_property() => _world.Run(async () =>
    {
        var desk = await OpenDeskAsync();
        await desk.Patients.SetAsync(1, new());
        Assert.Equal(0, await desk.TransactAsync(t => t.GetRequired(desk.Patients, 1).Visits));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await desk.TransactAsync(t => t.GetRequired(desk.Patients, 1).Visits++));
    });

    private static async Task FailsAsync(Bank bank, string text, Action<Bank.Operations> function)
    {
        Assert.Contains(text, (await Assert.ThrowsAsync<InvalidOperationException>(() => bank.RunAsync(function))).Message, StringComparison.Ordinal);
        Assert.Equal("1=100 2=100", bank.Balances);
    }

    private async Task<Desk> OpenDeskAsync() =>
        (await _world.StartAsync("tickets", new NetworkOptions { Replicas = 1 })).Collections.Database("main", static schema => new Desk(schema));

    // Each serialization advances the clock, so a fine and a coarse reading both change without a modification.
    private sealed class Ticket
    {
        private static long Clock;

        public long Opened { get; set; }

        public long Age => Interlocked.Increment(ref Clock) - Opened;

        public long AgeInDays => (Volatile.Read(ref Clock) - Opened) / 11;

        // Two copies often agree on a random property with few values.
        public bool IsSampled => new Random((int)((Volatile.Read(ref Clock) * 7919) - Opened)).Next(2) == 0;

        public int Priority { get; set; }

        public List<string> Notes { get; } = [];

        [JsonConverter(typeof(SaltingConverter<string>))]
        public string Secret { get; set; } = "";
    }

    private sealed class Patient
    {
        [JsonConverter(typeof(SaltingConverter<int[]>))]
        public int[] Diagnoses { get; set; } = [7];

        public int Visits { get; set; }
    }

    /// <summary>Writes other JSON each time, as encryption does.</summary>
    private sealed class SaltingConverter<T> : JsonConverter<T>
    {
        private int _salt;

        public override T? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            JsonSerializer.Deserialize<T>(reader.GetString()!.Split(':', 2)[1]); // Write never writes null

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            writer.WriteStringValue($"{Interlocked.Increment(ref _salt)}:{JsonSerializer.Serialize(value)}");
    }

    private sealed class Desk(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, Ticket> Tickets { get; } = schema.Table<int, Ticket>("tickets");

        public Table<int, Patient> Patients { get; } = schema.Table<int, Patient>("patients");
    }
}
