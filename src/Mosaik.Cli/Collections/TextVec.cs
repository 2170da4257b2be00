using System.Runtime.CompilerServices;
using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a list for <c>mosaik vec</c>.</summary>
internal sealed class TextVec<T>(Vec<T> vec, TextType<T> elements) : TextCollection(vec)
    where T : notnull
{
    public override IEnumerable<TextRow> Rows => vec.Select((element, index) => Row(index, element));

    public override TextRow? Find(string key) => vec.TryGet(IndexOf(key), out var element) ? Row(IndexOf(key), element) : null;

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => verb == "push"
        ? vec.PushBackAsync(elements.Parse(arguments[0]), cancellation)
        : vec.RemoveAtAsync(IndexOf(arguments[0]), cancellation);

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => vec.Count > 0
        ? throw new ToolException("the list is not empty, so an import could duplicate its elements; nothing was imported")
        : import.RunAsync(
            ["element"], item => elements.Read(item, "element"), items => vec.PushBackManyAsync(items, cancellation), cancellation);

    /// <summary>For each update of the list, yields a change for every element from the first changed index onward.</summary>
    public override async IAsyncEnumerable<TextChange> WatchAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        VecSnapshot<T>? before = null;
        await foreach (var update in vec.WatchAsync(cancellation).ConfigureAwait(false))
        {
            var (first, now) = (update.FirstChangedIndex ?? update.Snapshot.Count, update.Snapshot);
            for (var i = first; i < Math.Max(now.Count, before?.Count ?? 0); i++)
            {
                var element = i < now.Count ? now[i] : before![i]; // the previous snapshot is longer, so it is not null
                yield return TextChange.Of(i >= (before?.Count ?? 0), i < now.Count, Row(i, element));
            }

            before = now;
        }
    }

    private static long IndexOf(string text) => TextType.Position.Parse(text);

    private TextRow Row(long index, T element) =>
        new(TextType.Position.ToField("index", index), elements.ToField("element", element));
}
