namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// The outcome of a transaction that a database has not applied, and that would fail again if it were rerun (docs/protocol/databases.md#refusals).
/// </summary>
/// <param name="Outcome">Bit 63, the kind in the rest of the highest byte, and the low 56 bits of the id of the table or index.</param>
internal readonly record struct Refusal(ulong Outcome)
{
    private const int KindShift = 56;
    private const ulong Flag = 1UL << 63, IdMask = (1UL << KindShift) - 1;

    public Refusal(RefusalKind kind, ulong id)
        : this(Flag | ((ulong)kind << KindShift) | (id & IdMask))
    {
    }

    public RefusalKind Kind => (RefusalKind)((Outcome & ~Flag) >> KindShift);

    /// <summary>Interprets a result of <see cref="TableCore.ReadOutcome"/>. Returns null for a revision and for a rejection.</summary>
    public static Refusal? From(ulong? outcome) => outcome >= Flag ? new Refusal(outcome.Value) : null;

    public bool Concerns(ulong id) => ((Outcome ^ id) & IdMask) == 0;
}

/// <summary>The numeric values are part of the storage format.</summary>
internal enum RefusalKind
{
    /// <summary>Two rows would have the same key in a unique index.</summary>
    Duplicate = 0,

    /// <summary>The catalog lacks the table or index, the index is incomplete, or a migration is filling the table.</summary>
    Unavailable = 1,

    /// <summary>The table is the source of a migration.</summary>
    Sealed = 2,
}
