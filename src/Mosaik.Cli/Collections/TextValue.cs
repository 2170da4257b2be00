using Mosaik.Collections;

namespace Mosaik.Cli.Collections;

/// <summary>Lets the CLI read and write a single replicated value as text. A register can be overwritten; a "once" is write-once.</summary>
internal sealed class TextValue<T>(ValueReader<T> reader, TextType<T> valueType) : TextCollection(reader)
    where T : notnull
{
    public override IEnumerable<TextRow> Rows => reader.TryRead(out var value) ? [CreateRow(value)] : [];

    public override TextRow? Find(string key) => Rows.FirstOrDefault();

    public override ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation) => reader switch
    {
        Once<T> once => WriteAsync(once, valueType.Parse(arguments[0]), cancellation),
        Register<T> register when verb == "set" => register.WriteAsync(valueType.Parse(arguments[0]), cancellation),
        _ => ((Register<T>)reader).ClearAsync(cancellation), // the only remaining case is 'register clear'
    };

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation)
    {
        if (reader is Once<T> && reader.TryRead(out _))
            throw new ToolException("the value is already set, and cannot be replaced; nothing was imported");
        var count = 0;
        return import.RunAsync(
            ["value"],
            item => ++count == 1 ? valueType.Read(item, "value") : throw new FormatException("the collection has only one value"),
            static item => [TextType.Encode(item)],
            items => reader is Once<T> once ? WriteAsync(once, items[0], cancellation) : ((Register<T>)reader).WriteAsync(items[0], cancellation),
            cancellation);
    }

    public override IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation) =>
        reader.WatchAsync(cancellation).Where(static update => update.Old != update.Value)
            .Select(update => TextChange.Create(update.Old, update.Value, CreateRow));

    private static async ValueTask<Revision> WriteAsync(Once<T> once, T value, CancellationToken cancellation)
    {
        var revision = await once.WriteAsync(value, cancellation).ConfigureAwait(false);
        if (once.TryRead(out var storedValue) && !EqualityComparer<T>.Default.Equals(storedValue, value))
            await Console.Error.WriteLineAsync(
                "mosaik: a different value is already set, and was not replaced", CancellationToken.None).ConfigureAwait(false);
        return revision;
    }

    private TextRow CreateRow(T value) => new(valueType.ToField("value", value));
}
