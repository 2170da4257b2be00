using Mosaik.Collections;

namespace Mosaik.Integrations.Tests.Conformance;

internal sealed class Notes : Database
{
    public Notes(DatabaseSchema schema)
        : base(schema)
    {
        Rows = schema.Table<long, Note>("notes");
        ByText = schema.UniqueIndex(Rows, note => note.Text);
        Ids = schema.Sequence(Rows);
    }

    public Table<long, Note> Rows { get; }

    public UniqueIndex<string, long, Note> ByText { get; }

    public TableSequence Ids { get; }
}

internal sealed record Note(string Text);
