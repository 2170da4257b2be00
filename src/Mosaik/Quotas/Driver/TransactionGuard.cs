namespace Mosaik.Quotas.Driver;

/// <summary>
/// Refuses the calls that would bypass a database transaction while its function runs on this thread. A direct read would not be validated,
/// and a direct write would be repeated with each attempt.
/// </summary>
internal static class TransactionGuard
{
    [ThreadStatic]
    private static GroupQuota? Database; // the quota identifies the group and its node

    [ThreadStatic]
    private static string? Violation;

    /// <summary>Runs a function. A refused call fails the function even if the exception was left in a task that nobody awaits.</summary>
    public static void Run<T>(GroupQuota database, Action<T> function, T argument)
    {
        var outer = (Database, Violation); // a test may run several nodes on one thread
        (Database, Violation) = (database, null);
        try
        {
            function(argument);
            if (Violation is { } message)
                throw new InvalidOperationException(message);
        }
        finally
        {
            (Database, Violation) = outer;
        }
    }

    /// <summary>Refuses a read of the transaction's own database. Other collections, such as settings, can only be read directly.</summary>
    public static void CheckRead(GroupQuota group)
    {
        if (Database == group)
        {
            throw new InvalidOperationException(Violation =
                "The function of a transaction read its database directly, so the commit could not validate the read. Nothing was written. "
                + "Use the database's TransactAsync, and read through its argument, as in t.Find(table, key) or t.Of(table).");
        }
    }

    /// <summary>Refuses a write or a nested transaction in any group of the same node.</summary>
    public static void CheckWrite(GroupQuota group)
    {
        if (Database?.IsOnSameNode(group) == true)
        {
            throw new InvalidOperationException(Violation =
                "The function of a transaction started a separate write or transaction, which each attempt would repeat. Nothing was written. "
                + "Write through the function's argument, as in t.Set(table, key, value) or t.Enqueue(queue, job), or after TransactAsync.");
        }
    }
}
