"""What must hold after a step. Each check raises Failed, with a symptom that is the same for the same fault."""
