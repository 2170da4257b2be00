using System.Buffers.Binary;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// The simulation's state machine, which records every note with its log position. It checks each note as it is applied, because only the
/// state machine sees that order.
/// </summary>
[WireName("journal")]
internal class Journal(Membership owner) : IStateMachine<Note, Question, Answer, Note>, ISnapshotable
{
    private const int LineBytes = (2 * sizeof(ulong)) + (3 * sizeof(int));
    private const int LinesPerPiece = 40;

    private readonly List<Line> _lines = [];
    private readonly List<ulong> _hashes = [0];

    /// <inheritdoc/>
    public UniqueId Signature { get; } = UniqueId.From("journal");

    /// <inheritdoc/>
    public IStateSync StateSync { get; } = owner.Group.Plan.RetainedCommands is { } count
        ? new SnapshotSync(typeof(Journal)) { RetainedCommands = count }
        : new LogReplaySync(typeof(Journal)) { BatchSize = owner.Group.Plan.ReplayBatch };

    /// <inheritdoc/>
    public LeadershipPreference Preference => owner.Group.Plan.Preferences[owner.Node.Index];

    /// <inheritdoc/>
    public IDatumCodec<Note> CommandCodec { get; } = DatumCodec.Of<Note>();

    /// <inheritdoc/>
    public IDatumCodec<Question> QueryCodec { get; } = DatumCodec.Of<Question>();

    /// <inheritdoc/>
    public IDatumCodec<Answer> ResultCodec { get; } = DatumCodec.Of<Answer>();

    /// <summary>The applied notes, in order.</summary>
    public IReadOnlyList<Line> Lines => _lines;

    /// <summary>The index of the last note.</summary>
    public ulong Last => _lines.Count == 0 ? 0 : _lines[^1].Index;

    public Answer State => StateAfter(_lines.Count);

    /// <summary>Returns the state after the first <paramref name="count"/> notes.</summary>
    public Answer StateAfter(int count) => new(count, _hashes[count]);

    /// <summary>The note at an index; null if there is none.</summary>
    public Note? At(ulong index)
    {
        var place = Count(index);
        return place > 0 && _lines[place - 1].Index == index ? _lines[place - 1].Note : null;
    }

    /// <summary>How many notes have an index up to this one.</summary>
    public int Count(ulong index)
    {
        var from = 0;
        var to = _lines.Count;
        while (from < to)
        {
            var middle = (from + to) / 2;
            if (_lines[middle].Index <= index)
                from = middle + 1;
            else
                to = middle;
        }

        return from;
    }

    /// <inheritdoc/>
    public Note Apply(Note command, in ApplyContext context)
    {
        owner.BeforeApply();
        owner.Compute(context.Committed.Index);
        var line = new Line(context.Committed.Index.Value + 1, context.Term, command);
        owner.Group.Ledger.OnApplied(owner, this, line);
        Add(line);
        owner.Group.Ledger.OnState(State);
        return command;
    }

    /// <inheritdoc/>
    public Answer Query(Question query) => State;

    /// <inheritdoc/>
    public IEnumerable<ReadOnlyMemory<byte>> Save() => _lines.ToArray().Chunk(LinesPerPiece).Select(static lines =>
    {
        var piece = new byte[lines.Length * LineBytes];
        for (var i = 0; i < lines.Length; i++)
        {
            var bytes = piece.AsSpan(i * LineBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, lines[i].Index);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], lines[i].Term.Value);
            BinaryPrimitives.WriteInt32LittleEndian(bytes[16..], lines[i].Note.Client);
            BinaryPrimitives.WriteInt32LittleEndian(bytes[20..], lines[i].Note.Number);
            BinaryPrimitives.WriteInt32LittleEndian(bytes[24..], lines[i].Note.Padding);
        }

        return new ReadOnlyMemory<byte>(piece);
    });

    /// <inheritdoc/>
    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        List<Line> lines = [];
        foreach (var piece in pieces)
        {
            for (var bytes = piece.Span; !bytes.IsEmpty; bytes = bytes[LineBytes..])
            {
                var note = new Note(
                    BinaryPrimitives.ReadInt32LittleEndian(bytes[16..]), BinaryPrimitives.ReadInt32LittleEndian(bytes[20..]),
                    BinaryPrimitives.ReadInt32LittleEndian(bytes[24..]));
                lines.Add(new Line(
                    BinaryPrimitives.ReadUInt64LittleEndian(bytes), new Term(BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..])), note));
            }
        }

        owner.Group.Ledger.OnLoaded(owner, owner.BeforeLoad(), lines);
        foreach (var line in lines.Skip(_lines.Count))
            Add(line);
    }

    private void Add(Line line)
    {
        Span<byte> bytes = stackalloc byte[3 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, _hashes[^1]);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], line.Note.Client);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[16..], line.Note.Number);
        _lines.Add(line);
        _hashes.Add(XxHash3.HashToUInt64(bytes));
    }

    /// <summary>A note and its log position.</summary>
    /// <param name="Index">Its index in the log.</param>
    /// <param name="Term">The term of its log entry.</param>
    /// <param name="Note">The note.</param>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Line(ulong Index, Term Term, Note Note);

    [WireName("journal")]
    internal sealed class Compared(Membership owner) : Journal(owner), ISnapshotChecksum;
}
