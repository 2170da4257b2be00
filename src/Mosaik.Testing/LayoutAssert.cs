using System.Runtime.CompilerServices;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Testing;

/// <summary>
/// Fails a unit test if a type's serialized layout has become incompatible with the layout that an earlier release recorded in a file
/// (docs/guides/postcard.md#testing-a-change-before-you-deploy-it). A layout is the type's schema: its fields, their order and their
/// types.
/// </summary>
public static class LayoutAssert
{
    private const string Header = "# Written by Mosaik.Testing.LayoutAssert. Commit this file; only its last two lines are compared.\n";
    private const string LayoutPrefix = "layout:";
    private const string WireNamePrefix = "wire name: ";

    /// <summary>
    /// Checks a collection value, command or stream message type against a layout file, which also records the type's wire name. If the
    /// type has changed compatibly, the file is updated. If the file does not exist, it is created and the call throws, so that forgetting
    /// to commit the file makes the test fail in CI.
    /// </summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <param name="path">The layout file. A relative path is resolved against the directory of the calling source file.</param>
    /// <param name="serializer">The serializer with the type's converters; null means <see cref="PostcardSerializer.Default"/>.</param>
    /// <param name="sourceFile">The compiler fills this in.</param>
    /// <exception cref="InvalidOperationException">The change is incompatible, or the file was missing or is not a layout file.</exception>
    public static void Compatible<T>(string path, PostcardSerializer? serializer = null, [CallerFilePath] string sourceFile = "") =>
        Check<T>(path, LayoutUse.Value, serializer, sourceFile);

    /// <summary>
    /// Checks a key or set element type against a layout file. The check is stricter than <see cref="Compatible{T}"/>: a record cannot
    /// gain or lose members. The check accepts new enum members and wider integers, which a priority queue refuses in its priorities.
    /// </summary>
    /// <inheritdoc cref="Compatible{T}"/>
    public static void CompatibleKey<T>(string path, PostcardSerializer? serializer = null, [CallerFilePath] string sourceFile = "") =>
        Check<T>(path, LayoutUse.Key, serializer, sourceFile);

    private static void Check<T>(string path, LayoutUse use, PostcardSerializer? serializer, string sourceFile)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        path = ResolvePath(path, sourceFile);
        var currentLayout = Layout.Create(("value", use, (serializer ?? PostcardSerializer.Default).GetConverter<T>()));
        var name = WireNames.Of<T>();
        if (!File.Exists(path))
        {
            Write(path, currentLayout, name);
            throw new InvalidOperationException($"The layout file '{path}' did not exist and has been created. Commit it, and run the test again.");
        }

        var recordedLayout = Read(path);
        if (currentLayout.FindConflict(recordedLayout, keysMayGrow: true) is { } conflict)
            throw new InvalidOperationException($"{typeof(T).GetDisplayName()} is incompatible with the release recorded in '{path}'. {conflict}");

        var nameLine = File.ReadLines(path).LastOrDefault(static line => line.StartsWith(WireNamePrefix, StringComparison.Ordinal));
        var recordedName = nameLine?[WireNamePrefix.Length..].Trim();
        if (recordedName is not null && recordedName != name)
        {
            throw new InvalidOperationException(
                $"{typeof(T).GetDisplayName()} has the wire name \"{name}\", but '{path}' records \"{recordedName}\", so a collection of this type could not open its data. "
                + "Give the renamed type a [WireName] with its earlier name. If no collection and no stream without a name uses the type, "
                + "delete the line with the wire name from the file instead.");
        }

        // Record a compatible change. Compare the text forms, because the binary forms can differ merely in how they number the types.
        var mergedLayout = currentLayout.Merge(recordedLayout);
        if (recordedName is null || mergedLayout.ToString() != recordedLayout.ToString())
            Write(path, mergedLayout, name);
    }

    internal static string ResolvePath(string path, string sourceFile)
    {
        if (Path.IsPathRooted(path))
            return path;
        var directory = Path.GetDirectoryName(sourceFile);
        return Directory.Exists(directory) ? Path.GetFullPath(path, Path.GetFullPath(directory)) : throw new InvalidOperationException(
            $"The source directory '{directory}' does not exist here; the build may have mapped its paths. Pass an absolute path for '{path}'.");
    }

    private static Layout Read(string path)
    {
        var line = File.ReadLines(path).LastOrDefault(static line => !string.IsNullOrWhiteSpace(line))?.Trim() ?? "";
        var bytes = new byte[line.Length];
        Layout? layout = null;
        if (line.StartsWith(LayoutPrefix, StringComparison.Ordinal)
            && Convert.TryFromBase64Chars(line.AsSpan(LayoutPrefix.Length), bytes, out var length))
            layout = Layout.Decode(bytes.AsSpan(0, length));
        if (layout is null || layout.FindRole("value") is null) // Check records the type under this name
            throw new InvalidOperationException($"'{path}' is not a layout file, or it is damaged. Restore it from version control.");
        return layout;
    }

    private static void Write(string path, Layout layout, string name)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path) ?? ".");
        File.WriteAllText(path, $"{Header}{layout}{WireNamePrefix}{name}\n{LayoutPrefix} {Convert.ToBase64String(layout.Encoded.Span)}\n");
    }
}
