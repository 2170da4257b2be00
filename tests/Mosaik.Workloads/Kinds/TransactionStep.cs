using Mosaik.Collections;
using Mosaik.Jobs;

namespace Mosaik.Workloads.Kinds;

/// <summary>What a step needs before the load starts.</summary>
internal enum Prerequisite
{
    None,
    Orders,
    Lines,
    Queue,
}

/// <summary>The inputs of a step. Calls contend for <paramref name="Key"/>, and each call has its own <paramref name="Id"/>.</summary>
internal sealed record StepInput(int Key, int NextKey, long Id, DateTimeOffset Now, Func<WorkQueue<long>> Queue);

/// <summary>One statement of a generated transaction. In any order of the calls, the steps leave the same counters and numbers of rows.</summary>
internal sealed record TransactionStep(string Description, Action<DatabaseTransaction, TableSet, StepInput> Run, Prerequisite Needs = Prerequisite.None)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    /// <summary>The steps that most applications have.</summary>
    public static TransactionStep[] Common { get; } =
    [
        new("increment the key's counter", static (t, s, c) => t.Set(s.Counters, c.Key, (t.TryGetValue(s.Counters, c.Key, out var count) ? count : 0) + 1)),
        new("Update the key's counter", static (t, s, c) => t.Update(s.Counters, c.Key, static count => count + 1)),
        new("insert a user with the sequence's Next id", static (t, s, c) => t.Set(s.Users, t.Next(s.UserIds), new User($"{c.Id}"))),
        new("Add an open order", static (t, s, c) => t.Add(s.Orders, c.Id, new Order("open", c.Key))),
    ];

    public static TransactionStep[] All { get; } =
    [
        .. Common,
        new("transfer between two counters", Transfer),
        new("read the key's counter", static (t, s, c) => t.GetRequired(s.Counters, c.Key)),
        new("read the counter's Revision", static (t, s, c) => _ = t.Find(s.Counters, c.Key)?.Revision),
        new("read the counter's ExpiresAt", static (t, s, c) => _ = t.Find(s.Counters, c.Key)?.ExpiresAt),
        new("sum all counters", static (t, s, c) => _ = t.Of(s.Counters).Sum(static row => row.Value)),
        new("overwrite the key's note", static (t, s, c) => t.Set(s.Notes, c.Key, c.Id)),
        new("edit the key's note", static (t, s, c) => t.Set(s.Notes, c.Key, (t.Find(s.Notes, c.Key)?.Value ?? 0) + 1, RowLifetime.Unchanged)),
        new("insert a note with a TTL", static (t, s, c) => t.Set(s.Notes, c.Id, 0, Lifetime)),
        new("insert a note with RowLifetime.Until", static (t, s, c) => t.Set(s.Notes, c.Id, 0, RowLifetime.Until(c.Now + Lifetime))),
        new("insert a note with RowLifetime.ThisProcess", static (t, s, c) => t.Set(s.Notes, c.Id, 0, RowLifetime.ThisProcess)),
        new("register the key's user unless the unique index has it", Register),
        new("count the key's lines and append one", static (t, s, c) => t.Set(s.Lines, (c.Key, t.StartingWith(s.Lines, (long)c.Key).Count), 0)),
        new("Remove its own line", static (t, s, c) => t.Remove(s.Lines, (c.Id, 0)), Prerequisite.Lines),
        new("RemoveStartingWith its own id", static (t, s, c) => t.RemoveStartingWith(s.Lines, c.Id), Prerequisite.Lines),
        new("RemoveRange of its own lines", static (t, s, c) => t.RemoveRange(s.Lines, (c.Id, 0), (c.Id, 9)), Prerequisite.Lines),
        new("pick the First open order of an index", Pick, Prerequisite.Orders),
        new("read the First order of a Range", static (t, s, c) => _ = t.Range(s.Orders, long.MinValue, long.MaxValue).First(), Prerequisite.Orders),
        new("Take 3 orders of an index Range", static (t, s, c) => _ = t.Range(s.ByCustomer, c.Key, c.Key + 5).Take(3).ToList(), Prerequisite.Orders),
        new("read the key's last 3 orders with a limit", static (t, s, c) => _ = t.Matching(s.ByCustomer, c.Key, 3, fromEnd: true).ToList(), Prerequisite.Orders),
        new("Enqueue a job", static (t, _, c) => t.Enqueue(c.Queue(), c.Id), Prerequisite.Queue),
        new("Cancel a job", static (t, _, c) => t.Cancel(c.Queue(), $"{c.Id}"), Prerequisite.Queue),
    ];

    private static void Transfer(DatabaseTransaction transaction, TableSet tables, StepInput input)
    {
        transaction.Set(tables.Counters, input.Key, transaction.GetRequired(tables.Counters, input.Key) - 1);
        transaction.Set(tables.Counters, input.NextKey, transaction.GetRequired(tables.Counters, input.NextKey) + 1);
    }

    private static void Register(DatabaseTransaction transaction, TableSet tables, StepInput input)
    {
        if (transaction.Find(tables.ByEmail, $"{input.Key}") is null)
            transaction.Set(tables.Users, -input.Id, new User($"{input.Key}"));
    }

    private static void Pick(DatabaseTransaction transaction, TableSet tables, StepInput input)
    {
        var (id, order) = transaction.Matching(tables.ByState, "open").First();
        transaction.Set(tables.Orders, id, order with { State = "picked" });
    }
}
