using System.Runtime.CompilerServices;

namespace Mosaik.Tables.Protocol;

/// <summary>Locates the members of all indexes of a table in one pass over a row's JSON. The result equals that of one pass per index.</summary>
internal sealed class RowScanner(IndexDefinition[] definitions)
{
    private readonly IndexMember[] _members = [.. definitions.SelectMany(static definition => definition.Members)];
    private readonly int[] _starts = [.. definitions.Select((_, position) => definitions.Take(position).Sum(static earlier => earlier.Members.Length))];
    private readonly JsonLocation[] _locations = new JsonLocation[definitions.Length * IndexDefinition.MaxMembers];

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Scan(ReadOnlySpan<byte> json)
    {
        if (_members.Length == 0 || (_members.Length <= JsonPathScanner.MaxMembers && JsonPathScanner.Locate(json, _members, _locations)))
            return;

        // Malformed JSON can be valid for an index that only skips the malformed part.
        for (var i = 0; i < definitions.Length; i++)
            JsonPathScanner.Locate(json, definitions[i].Members, GetLocations(i));
    }

    /// <summary>Returns the locations of one index's members in the last row that was scanned.</summary>
    public Span<JsonLocation> GetLocations(int index) => _locations.AsSpan(_starts[index], definitions[index].Members.Length);
}
