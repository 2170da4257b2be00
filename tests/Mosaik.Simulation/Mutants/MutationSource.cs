using System.Text.RegularExpressions;

namespace Mosaik.Simulation.Mutants;

/// <summary>A mutant as defined in a catalogue file: a source file, the original text and its replacement.</summary>
/// <remarks>
/// <code>
/// == name | rule | worlds | first seed
/// @ Groups/Raft/File.cs
/// - the original text; white space between words may differ
/// + the replacement; omit it to delete a statement
/// </code>
/// The path is relative to <c>src/Mosaik</c> unless it starts with another project's name. The first seed defaults to 0.
/// There may be several <c>-</c> and <c>+</c> lines. The worlds are simulation names or aliases from
/// <see cref="Sets"/>. A line that begins with <c>#</c> is a comment.
/// </remarks>
internal sealed record MutationSource(
    string Name, string Rule, IReadOnlyList<string> Worlds, ulong From, string File, string Original, string Mutated)
{
    /// <summary>Aliases for sets of simulations.</summary>
    private static readonly Dictionary<string, string[]> Sets = new(StringComparer.Ordinal)
    {
        ["majority"] = ["raft/3/majority:3/all", "raft/5/majority:5/all"],
        ["available"] = ["raft/3/available/all", "raft/5/available/all"],
        ["both"] = ["raft/3/majority:3/all", "raft/3/available/all", "raft/5/majority:5/all", "raft/5/available/all"],
    };

    private const string DefaultProject = "Mosaik";

    /// <summary>The path of the source file, relative to the repository root.</summary>
    public string SourcePath => Path.Combine(
        "src", File.StartsWith(DefaultProject + ".", StringComparison.Ordinal) ? "" : DefaultProject, File);

    /// <summary>Whether whole statements are replaced, not an expression.</summary>
    public bool IsStatement => Original[^1] is ';' or '}';

    /// <summary>Returns the catalogue files in a directory, excluding the file of known seeds.</summary>
    public static IReadOnlyList<string> Catalogues(string folder) =>
        [.. Directory.EnumerateFiles(folder, "*.txt").Where(static file => Path.GetFileName(file) != "seeds.txt").Order(StringComparer.Ordinal)];

    public static IReadOnlyList<MutationSource> ReadAll(string path)
    {
        List<MutationSource> all = [];
        List<string> block = [];
        foreach (var line in System.IO.File.ReadLines(path).Append("== "))
        {
            if (line.StartsWith('#') || line.Length == 0)
                continue;
            if (line.StartsWith("== ", StringComparison.Ordinal) && block.Count > 0)
            {
                all.Add(Parse(path, block));
                block.Clear();
            }

            block.Add(line);
        }

        return all;
    }

    /// <summary>Finds all occurrences of the original text, ignoring differences in white space.</summary>
    public IReadOnlyList<(int Start, int End)> FindIn(string text)
    {
        var words = Original.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        var pattern = string.Join(@"\s+", words.Select(Regex.Escape));
        return [.. Regex.Matches(text, pattern).Select(m => (m.Index, m.Index + m.Length))];
    }

    public Mutation ToMutation(int number) => new(number, Name, Rule, Worlds, From);

    private static MutationSource Parse(string path, List<string> block)
    {
        var head = block[0][3..].Split('|', StringSplitOptions.TrimEntries);
        var file = Lines(block, '@');
        var original = Lines(block, '-');
        if (head.Length is not (3 or 4) || file.Length == 0 || original.Length == 0)
        {
            throw new FormatException(
                $"{path}: '{block[0]}' lacks its name, rule and worlds, its file, or its original");
        }
        string[] worlds = [.. head[2].Split(' ').SelectMany(w => Sets.GetValueOrDefault(w, [w]))];
        var from = head.Length == 4 ? ulong.Parse(head[3], System.Globalization.CultureInfo.InvariantCulture) : 0;
        return new MutationSource(head[0], head[1], worlds, from, file, original, Lines(block, '+'));
    }

    private static string Lines(List<string> block, char mark) =>
        string.Join('\n', block.Where(l => l[0] == mark).Select(l => l[1..].Trim()));
}
