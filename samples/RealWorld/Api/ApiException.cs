namespace RealWorld;

/// <summary>A refused request. Throwing this exception inside a transaction also aborts the transaction.</summary>
internal sealed class ApiException(int status, string subject, string message) : Exception(message)
{
    public static ApiException Unauthorized(string subject) => new(401, subject, "is missing or invalid");

    public static ApiException Forbidden(string subject) => new(403, subject, "belongs to another user");

    public static ApiException Missing(string subject) => new(404, subject, "was not found");

    public static ApiException Taken(string subject) => new(422, subject, "has already been taken");

    public IResult ToResult() =>
        Results.Json(new { errors = new Dictionary<string, string[]>(StringComparer.Ordinal) { [subject] = [Message] } }, statusCode: status);
}
