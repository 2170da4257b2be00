namespace Mosaik.Postcard;

/// <summary>An output with a size limit, which lets the encoder fail before it allocates memory for an oversized value.</summary>
internal interface ILimitedOutput
{
    /// <summary>
    /// The maximum encoded size of a value, in bytes. The encoder may throw <see cref="OutputLimitException"/> for a larger value, but is
    /// not required to. The output must therefore still check the final size.
    /// </summary>
    int MaxValueBytes { get; }
}

/// <summary>Thrown when encoding stops because the value exceeds <see cref="ILimitedOutput.MaxValueBytes"/>.</summary>
internal sealed class OutputLimitException(long minimumBytes) : Exception
{
    /// <summary>The encoded value has at least this many bytes.</summary>
    public long MinimumBytes => minimumBytes;

    public static void ThrowIfExceeded(long bytes, int maxBytes)
    {
        if (bytes > maxBytes)
            throw new OutputLimitException(bytes);
    }
}
