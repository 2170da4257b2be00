using System.Runtime.CompilerServices;
using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a list for <c>mosaik vec</c>.</summary>
internal sealed class TextVec<T>(Vec<T> vec, TextType<T> elementType) : TextCollection(vec)
    where T : notnull
{
    public override IEnumerable<TextRow> Rows => vec.Select((element, index) => CreateRow(index, element));

    public override TextRow? Find(string key) => vec.TryGet(ParseIndex(key), out var element) ? CreateRow(ParseIndex(key), element) : null;

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "push"
        ? vec.PushBackAsync(elementType.Parse(arguments[0]), cancellation)
        : vec.RemoveAtAsync(ParseIndex(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => vec.Count > 0
        ? throw new ToolException("the list is not empty, so an import could duplicate its elements; nothing was imported")
        : import.RunAsync(
            ["element"],
            item => elementType.Read(item, "element"),
            static item => [TextType.Encode(item)],
            items => vec.PushBackManyAsync(items, cancellation),
            cancellation);

    /// <summary>For each update of the list, yields a change for every element from the first changed index onward.</summary>
    public override async IAsyncEnumerable<TextChange> WatchAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        VecSnapshot<T>? previousSnapshot = null;
        await foreach (var update in vec.WatchAsync(cancellation).ConfigureAwait(false))
        {
            var snapshot = update.Snapshot;
            var previousCount = previousSnapshot?.Count ?? 0;
            for (var i = update.FirstChangedIndex ?? snapshot.Count; i < Math.Max(snapshot.Count, previousCount); i++)
            {
                var element = i < snapshot.Count ? snapshot[i] : previousSnapshot![i]; // the previous snapshot is longer, so it is not null
                yield return TextChange.Create(isNew: i >= previousCount, exists: i < snapshot.Count, CreateRow(i, element));
            }

            previousSnapshot = snapshot;
        }
    }

    private static long ParseIndex(string text) => TextType.ListIndex.Parse(text);

    private TextRow CreateRow(long index, T element) =>
        new(TextType.ListIndex.ToField("index", index), elementType.ToField("element", element));
}
