using System.Globalization;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Member;

/// <summary>A list of strings in log order. The query <see cref="Count"/> returns their number, and an empty query returns them all.</summary>
[WireName("mosaik_end_to_end::Journal")]
internal sealed class JournalMachine : IStateMachine<string, string, IReadOnlyList<string>>, IResettable
{
    /// <summary>The query for the number of strings.</summary>
    public const string Count = "#";

    private readonly List<string> _all = [];

    public UniqueId Signature => UniqueId.From("end to end journal 2");

    public void Apply(string command, in ApplyContext context) => _all.Add(command);

    public IReadOnlyList<string> Query(string query) =>
        query == Count ? [_all.Count.ToString(CultureInfo.InvariantCulture)] : [.. _all];

    public void Reset() => _all.Clear();
}
