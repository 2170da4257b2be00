using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// A way in which a transaction's function can get another result than the same code on plain dictionaries (docs/guides/tables.md#rules-for-the-function).
/// The mistake fails the transaction, and its message names the code to write instead.
/// </summary>
/// <param name="Kind">The mistake.</param>
/// <param name="Store">The table, or the database if the table is unknown.</param>
internal sealed record TransactionMistake(MistakeKind Kind, StoreId Store)
{
    /// <summary>What the function did, as the predicate of a sentence, and what it should do instead.</summary>
    public (string Problem, string Fix) Describe() => Kind switch
    {
        MistakeKind.UnsavedChange => (
            $"modified a value of the table {Store:N}, but did not write its row",
            "Call t.Set to save the change. To discard a change, modify a copy, or throw an exception."),
        MistakeKind.ChangeAfterSet => (
            $"modified a value of the table {Store:N} after t.Set had serialized it",
            "Call t.Set after the last change. To discard a change, modify a copy."),
        MistakeKind.DiscardedCopy => (
            $"modified one copy of a row of the table {Store:N}, but saved another copy",
            "Each read returns its own copy. Pass the modified object to t.Set, or use t.Update."),
        MistakeKind.LostUpdate => (
            $"overwrote its own write to a row of the table {Store:N} with a value that is based on an older version of the row",
            "Objects and ranges do not follow later writes. Change the row with t.Update, or read it again with t.Find after each write."),
        MistakeKind.StaleRange => (
            $"read a range of the table {Store:N} that lacks the function's later writes",
            "Open the range again after the writes. To keep the earlier rows, call ToList before the writes."),
        MistakeKind.OutsideSnapshot => (
            $"read the table {Store:N} through a query or snapshot that does not belong to the transaction",
            "Such rows may be outdated. Compose the query from the function's argument. If outdated rows are acceptable, call ToList before TransactAsync."),
        MistakeKind.DirectRead => (
            $"read {Store:N} directly, so the commit could not validate the read",
            "Read through the function's argument. For several tables, use the database's TransactAsync, as in t.Find(table, key) or t.Of(table)."),
        MistakeKind.DirectWrite => (
            "started a separate write or transaction, which each attempt would repeat",
            "Write through the function's argument, as in t.Set(table, key, value) or t.Enqueue(queue, job), or after TransactAsync."),
        _ => (
            "started asynchronous code, such as an async lambda that was passed as an Action, and returned before that code had succeeded",
            "The function must be synchronous. Await other work before or after TransactAsync."),
    };

    public InvalidOperationException ToException()
    {
        var (problem, fix) = Describe();
        return new($"The function of a transaction {problem}. Nothing was written. {fix}");
    }
}

/// <summary>The kinds of <see cref="TransactionMistake"/>, whose messages describe them.</summary>
internal enum MistakeKind
{
    UnsavedChange,
    ChangeAfterSet,
    DiscardedCopy,
    LostUpdate,
    StaleRange,
    OutsideSnapshot,
    DirectRead,
    DirectWrite,
    Asynchronous,
}
